// libcurl, and what of it Swift cannot call: the functions with arguments of any type.
//
// It is loaded with the first request. Two dozen other libraries come with it, for which every start of a
// program would wait.
#pragma once
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

// The part of the ABI of libcurl.so.4 that is used, so that programs with the client build without its
// headers.
typedef void CURL;
typedef enum { CURLE_OK = 0, CURLE_WRITE_ERROR = 23, CURLE_OUT_OF_MEMORY = 27 } CURLcode;
struct curl_slist;
enum {
    CURL_GLOBAL_DEFAULT = 3,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_CONNECTTIMEOUT_MS = 156,
    CURLOPT_WRITEDATA = 10001,
    CURLOPT_URL = 10002,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_CAINFO = 10065,
    CURLOPT_CAPATH = 10097,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLINFO_RESPONSE_CODE = 0x200002,
};

struct dmq_curl {
    CURLcode (*prepare)(long flags);
    CURL *(*make)(void);
    CURLcode (*set)(CURL *handle, int option, ...);
    CURLcode (*perform)(CURL *handle);
    CURLcode (*get)(CURL *handle, int item, ...);
    void (*end)(CURL *handle);
    const char *(*text)(CURLcode code);
    struct curl_slist *(*add)(struct curl_slist *list, const char *line);
    void (*forget)(struct curl_slist *list);
    // The system's authorities, for the libcurl of dmq's archive; NULL: libcurl knows where they are.
    char *authorities;
};

// A variable outside of a function would be missing in what Swift compiles.
static inline struct dmq_curl *dmq_curl(void) {
    static struct dmq_curl functions;
    return &functions;
}

// The libcurl of dmq's archive is Debian's, and other systems have their authorities in other places. It is
// recognized by the file of authorities beside it, which is for systems that have none.
static inline void dmq_web_find_authorities(void *library) {
    // dlinfo and RTLD_DI_ORIGIN are declared only with _GNU_SOURCE. The call writes up to PATH_MAX bytes.
    int (*describe)(void *, int, void *);
    *(void **)&describe = dlsym(library, "dlinfo");
    const int origin = 6;
    char path[4096 + 32];
    if (describe == NULL || describe(library, origin, path) != 0 ||
        access(strcat(path, "/dmq-authorities.pem"), R_OK) != 0) {
        return;
    }
    // Debian, Red Hat, SUSE.
    const char *usual[] = {
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"};
    for (size_t index = 0; index < sizeof usual / sizeof *usual; index++) {
        if (access(usual[index], R_OK) != 0) continue;
        strcpy(path, usual[index]);
        break;
    }
    dmq_curl()->authorities = strdup(path);
}

// To be called once before anything else; 0 if there is no libcurl.
static inline int dmq_web_begin(void) {
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) return 0;
    dmq_web_find_authorities(library);
#define DMQ_FIND(member, name) (*(void **)&dmq_curl()->member = dlsym(library, name)) != NULL
    return DMQ_FIND(prepare, "curl_global_init") && DMQ_FIND(make, "curl_easy_init") &&
        DMQ_FIND(set, "curl_easy_setopt") && DMQ_FIND(perform, "curl_easy_perform") &&
        DMQ_FIND(get, "curl_easy_getinfo") && DMQ_FIND(end, "curl_easy_cleanup") &&
        DMQ_FIND(text, "curl_easy_strerror") && DMQ_FIND(add, "curl_slist_append") &&
        DMQ_FIND(forget, "curl_slist_free_all") && dmq_curl()->prepare(CURL_GLOBAL_DEFAULT) == CURLE_OK;
#undef DMQ_FIND
}

static inline const char *dmq_web_error(CURLcode code) { return dmq_curl()->text(code); }

// The answer to a request.
struct dmq_web_answer {
    long status;
    long long retry_seconds;  // of a Retry-After header; 0 without one
    size_t count;         // of bytes in the body
    size_t capacity;      // of the memory for it
    unsigned char *body;
};

static inline size_t dmq_web_receive(char *bytes, size_t size, size_t count, void *context) {
    struct dmq_web_answer *answer = context;
    size_t added = size * count;
    // Fewer than came end the transfer.
    if (added > answer->capacity - answer->count) return 0;
    memcpy(answer->body + answer->count, bytes, added);
    answer->count += added;
    return added;
}

// Asks a server with GET, or with POST if there is content, and waits for the answer. Its body goes to
// `body`. `lines` are headers, each with a zero behind it, and an empty one at the end. `authorities` is a
// file with the certificates that are trusted instead of the system's, or NULL. If `authorities_pem` is not
// NULL, it stands for the content of that file.
// Redirections are answers like others: credentials go nowhere else.
static inline CURLcode dmq_web_ask(
    const char *url, const char *lines, const void *content, long content_count, const char *authorities,
    const char *authorities_pem, long connect_milliseconds, long total_milliseconds, unsigned char *body,
    size_t capacity, struct dmq_web_answer *answer) {
    // CURLOPT_POSTFIELDSIZE, CURLOPT_PROTOCOLS and CURLINFO_RETRY_AFTER.
    const int content_size = 60, protocols = 181, retry_after = 0x600039;
    // CURLPROTO_HTTP | CURLPROTO_HTTPS
    const long http_and_https = 3;
    answer->status = 0;
    answer->retry_seconds = 0;
    answer->count = 0;
    answer->capacity = capacity;
    answer->body = body;
    CURL *handle = dmq_curl()->make();
    if (handle == NULL) return CURLE_OUT_OF_MEMORY;
    // Large content is sent without waiting for "100 Continue".
    struct curl_slist *headers = dmq_curl()->add(NULL, "Expect:");
    for (; headers != NULL && *lines != 0; lines += strlen(lines) + 1) {
        struct curl_slist *longer = dmq_curl()->add(headers, lines);
        if (longer == NULL) dmq_curl()->forget(headers);
        headers = longer;
    }
    CURLcode code = headers == NULL ? CURLE_OUT_OF_MEMORY : CURLE_OK;
#define DMQ_SET(option, value) if (code == CURLE_OK) code = dmq_curl()->set(handle, option, value)
    DMQ_SET(CURLOPT_URL, url);
    // CURLOPT_PROTOCOLS_STR needs libcurl 7.85. Later versions still accept its predecessor.
    DMQ_SET(protocols, http_and_https);
    DMQ_SET(CURLOPT_HTTPHEADER, headers);
    DMQ_SET(CURLOPT_USERAGENT, "dmq");
    DMQ_SET(CURLOPT_NOSIGNAL, 1L);
    DMQ_SET(CURLOPT_CONNECTTIMEOUT_MS, connect_milliseconds);
    DMQ_SET(CURLOPT_TIMEOUT_MS, total_milliseconds);
    DMQ_SET(CURLOPT_WRITEFUNCTION, dmq_web_receive);
    DMQ_SET(CURLOPT_WRITEDATA, answer);
    if (content != NULL) DMQ_SET(content_size, content_count);
    if (content != NULL) DMQ_SET(CURLOPT_POSTFIELDS, content);
    if (dmq_curl()->authorities != NULL) DMQ_SET(CURLOPT_CAINFO, dmq_curl()->authorities);
    if (authorities != NULL) DMQ_SET(CURLOPT_CAINFO, authorities);
    if (authorities_pem != NULL) {
        // CURLOPT_CAINFO_BLOB of libcurl 7.77, with a curl_blob that has the flag CURL_BLOB_COPY.
        const int authorities_blob = 40309;
        struct { const void *data; size_t count; unsigned flags; } blob = {
            authorities_pem, strlen(authorities_pem), 1};
        DMQ_SET(authorities_blob, &blob);
    }
#undef DMQ_SET
    // libcurl would trust the system's directory besides. Builds without such directories refuse the option.
    if (authorities != NULL) dmq_curl()->set(handle, CURLOPT_CAPATH, (const char *)NULL);
    if (code == CURLE_OK) code = dmq_curl()->perform(handle);
    if (code == CURLE_OK) code = dmq_curl()->get(handle, CURLINFO_RESPONSE_CODE, &answer->status);
    // Before libcurl 7.66 this fails, and the answer has no Retry-After.
    if (code == CURLE_OK) dmq_curl()->get(handle, retry_after, &answer->retry_seconds);
    dmq_curl()->end(handle);
    dmq_curl()->forget(headers);
    return code;
}
