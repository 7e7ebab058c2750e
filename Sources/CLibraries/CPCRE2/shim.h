// The part of libpcre2-8.so.0 that matches the patterns of JSON Schemas. It is loaded with the first of
// them, so that other programs do not need it. The numbers and the layout are those of pcre2.h.
#pragma once
#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

enum { DMQ_PATTERN_NO_MATCH = -1, DMQ_PATTERN_STOPPED = -37, DMQ_PATTERN_NO_MEMORY = -48 };

// The beginning of pcre2_callout_block.
struct dmq_pcre2_callout {
    uint32_t version, number, capture_top, capture_last;
    const void *offsets, *mark, *subject;
    size_t subject_length, start, position, pattern_position, item_length;
};

struct dmq_pcre2 {
    void *(*compile)(const char *, size_t, uint32_t options, int *error, size_t *position, void *context);
    void (*free_code)(void *code);
    int (*describe_code)(const void *code, uint32_t property, void *result);
    int (*describe_error)(int error, unsigned char *text, size_t capacity);
    void *(*make_data)(uint32_t pair_count, void *allocator);
    void (*free_data)(void *data);
    void *(*make_context)(void *allocator);
    void (*free_context)(void *context);
    int (*set_heap_limit)(void *context, uint32_t kibibytes);
    int (*set_callout)(void *context, int (*)(struct dmq_pcre2_callout *, void *), void *argument);
    int (*match)(const void *code, const char *, size_t, size_t start, uint32_t, void *data, void *context);
};

// Weak, for the reason given in CExpat.
__attribute__((weak)) struct dmq_pcre2 dmq_pcre2_functions = {0};

static inline struct dmq_pcre2 *dmq_pcre2(void) { return &dmq_pcre2_functions; }

// To be called once before anything else; 0 if there is no libpcre2.
static inline int dmq_pattern_begin(void) {
    void *library = dlopen("libpcre2-8.so.0", RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) return 0;
#define DMQ_FIND(member, name) (*(void **)&dmq_pcre2()->member = dlsym(library, "pcre2_" name "_8")) != NULL
    return DMQ_FIND(compile, "compile") && DMQ_FIND(free_code, "code_free") &&
        DMQ_FIND(describe_code, "pattern_info") && DMQ_FIND(describe_error, "get_error_message") &&
        DMQ_FIND(make_data, "match_data_create") && DMQ_FIND(free_data, "match_data_free") &&
        DMQ_FIND(make_context, "match_context_create") && DMQ_FIND(free_context, "match_context_free") &&
        DMQ_FIND(set_heap_limit, "set_heap_limit") && DMQ_FIND(set_callout, "set_callout") &&
        DMQ_FIND(match, "match");
#undef DMQ_FIND
}

struct dmq_pattern {
    // NULL after an error.
    void *code;
    int error;
    size_t byte_count;
    // The bytes that are copied for each point to which a match can return.
    size_t frame_size;
    // How many characters one item of the pattern can read before it fails.
    size_t reach;
};

// `reach` is the largest minimum of a repetition.
static inline struct dmq_pattern dmq_pattern_compile(const char *text, size_t count, size_t reach) {
    enum { EMPTY_CLASS = 0x1, AUTO_CALLOUT = 0x4, DOLLAR_ENDONLY = 0x10, UNSET_BACKREF = 0x200 };
    enum { UTF = 0x80000, NEVER_BACKSLASH_C = 0x100000 };
    enum { BACKREFMAX = 2, MAXLOOKBEHIND = 15, SIZE = 22, FRAMESIZE = 24 };
    uint32_t options = EMPTY_CLASS | AUTO_CALLOUT | DOLLAR_ENDONLY | UNSET_BACKREF | UTF | NEVER_BACKSLASH_C;
    struct dmq_pattern pattern = {0};
    size_t position;
    pattern.code = dmq_pcre2()->compile(text, count, options, &pattern.error, &position, NULL);
    if (pattern.code == NULL) return pattern;
    uint32_t backreferences = 0, lookbehind = 0;
    dmq_pcre2()->describe_code(pattern.code, BACKREFMAX, &backreferences);
    dmq_pcre2()->describe_code(pattern.code, MAXLOOKBEHIND, &lookbehind);
    dmq_pcre2()->describe_code(pattern.code, SIZE, &pattern.byte_count);
    dmq_pcre2()->describe_code(pattern.code, FRAMESIZE, &pattern.frame_size);
    pattern.reach = backreferences > 0 ? SIZE_MAX : reach + lookbehind;
    return pattern;
}

static inline void dmq_pattern_free(struct dmq_pattern pattern) { dmq_pcre2()->free_code(pattern.code); }

static inline void dmq_pattern_describe(int error, unsigned char *text, size_t capacity) {
    dmq_pcre2()->describe_error(error, text, capacity);
}

struct dmq_pattern_meter {
    long steps_left;
    size_t item_cost, reach, position, weight;
};

// Called before each item of the pattern. PCRE2's own match limit would not do: it begins again at each
// position of the text, does not count the characters that a repetition reads, and reports no total.
static inline int dmq_pattern_charge(struct dmq_pcre2_callout *at, void *argument) {
    struct dmq_pattern_meter *meter = argument;
    size_t from = meter->position, to = at->position;
    size_t read = (to > from ? to - from : from - to) + meter->reach;
    meter->steps_left -= (long)(meter->item_cost + read * meter->weight / 16);
    meter->position = to;
    // A character is compared with the ranges of a long class one by one.
    meter->weight = 1 + at->item_length / 32;
    return meter->steps_left < 0 ? DMQ_PATTERN_STOPPED : 0;
}

// Searches valid UTF-8, and subtracts the work from `steps_left`. A result that is not negative is a match.
static inline int dmq_pattern_search(
    struct dmq_pattern pattern, const char *text, size_t count, uint32_t heap_kibibytes, long *steps_left) {
    enum { NO_UTF_CHECK = 0x40000000 };
    struct dmq_pattern_meter meter = {
        .steps_left = *steps_left,
        .item_cost = 1 + pattern.frame_size / 512,
        .reach = pattern.reach < count ? pattern.reach : count,
    };
    void *data = dmq_pcre2()->make_data(1, NULL);
    void *context = dmq_pcre2()->make_context(NULL);
    int result = DMQ_PATTERN_NO_MEMORY;
    if (data != NULL && context != NULL) {
        dmq_pcre2()->set_heap_limit(context, heap_kibibytes);
        dmq_pcre2()->set_callout(context, dmq_pattern_charge, &meter);
        result = dmq_pcre2()->match(pattern.code, text, count, 0, NO_UTF_CHECK, data, context);
    }
    dmq_pcre2()->free_context(context);
    dmq_pcre2()->free_data(data);
    // No callout follows an item at which the search ended.
    *steps_left = meter.steps_left - (long)(meter.reach * meter.weight / 16);
    return result;
}
