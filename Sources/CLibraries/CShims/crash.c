// Finds out where a fatal signal occurred. The names come from the symbol table of the program's own file:
// dladdr(3) knows exported symbols only, and Swift's backtracer is a separate program that packages lack.
#define _GNU_SOURCE
#include "CShims.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <ucontext.h>
#include <unistd.h>

// Of the Swift runtime. Returns memory from malloc, or NULL for a name that is not Swift's.
char *swift_demangle(const char *name, size_t length, char *output, size_t *outputLength, uint32_t flags);

enum { frameLimit = 12, reportSeconds = 10 };

static const int fatalSignals[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE};
static struct sigaction earlierActions[NSIG];
static dmq_crash_reporter reporter;
static atomic_flag isReporting = ATOMIC_FLAG_INIT;

// The program's file in memory, or NULL.
static const char *mapProgram(void) {
    int descriptor = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    struct stat status;
    if (descriptor < 0 || fstat(descriptor, &status) != 0) return NULL;
    const char *file = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, descriptor, 0);
    close(descriptor);
    return file == MAP_FAILED ? NULL : file;
}

// The function at an address of the file, or NULL.
static const char *findFunction(const char *file, uintptr_t address) {
    const ElfW(Ehdr) *header = (const void *)file;
    const ElfW(Shdr) *sections = (const void *)(file + header->e_shoff);
    for (const ElfW(Shdr) *table = sections; table < sections + header->e_shnum; table++) {
        if (table->sh_type != SHT_SYMTAB) continue;
        const ElfW(Sym) *symbols = (const void *)(file + table->sh_offset);
        size_t count = table->sh_size / sizeof *symbols;
        for (const ElfW(Sym) *symbol = symbols; symbol < symbols + count; symbol++) {
            if (ELF64_ST_TYPE(symbol->st_info) == STT_FUNC && address - symbol->st_value < symbol->st_size) {
                return file + sections[table->sh_link].sh_offset + symbol->st_name;
            }
        }
    }
    return NULL;
}

static dmq_frame describe(uintptr_t address, const char *program) {
    dmq_frame frame = {.address = address, .library = "unknown"};
    Dl_info found;
    struct link_map *object;
    if (!dladdr1((void *)address, &found, (void **)&object, RTLD_DL_LINKMAP)) return frame;
    int isProgram = object->l_name[0] == 0;
    frame.address = address - object->l_addr;
    frame.library = isProgram ? NULL : object->l_name;
    frame.function = isProgram && program ? findFunction(program, frame.address) : found.dli_sname;
    if (frame.function) {
        size_t length = __builtin_strlen(frame.function);
        const char *readable = swift_demangle(frame.function, length, NULL, NULL, 0);
        if (readable) frame.function = readable;
    }
    return frame;
}

static uintptr_t interruptedAddress(const ucontext_t *context) {
#if defined(__x86_64__)
    return (uintptr_t)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (uintptr_t)context->uc_mcontext.pc;
#else
#error "the program counter of this architecture is not known"
#endif
}

static void report(int number, uintptr_t place) {
    void *stack[2 * frameLimit];
    int depth = backtrace(stack, 2 * frameLimit);
    // The frames of this handler come before the interrupted one.
    int index = 0;
    while (index < depth && (uintptr_t)stack[index] != place) index++;
    const char *program = mapProgram();
    dmq_frame frames[frameLimit] = {describe(place, program)};
    int count = 1;
    // A return address belongs to the instruction after the call, which may be in the next function.
    while (++index < depth && count < frameLimit) {
        frames[count++] = describe((uintptr_t)stack[index] - 1, program);
    }
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    reporter(number, thread, frames, count);
}

static void handle(int number, siginfo_t *cause, void *context) {
    if (number == SIGBUS && cause->si_code > 0 && dmq_absorb_mapping_fault(cause->si_addr)) return;
    if (atomic_flag_test_and_set(&isReporting)) {
        // Another thread reports, and then ends the process.
        sleep(reportSeconds);
    } else {
        // The report allocates. If the crash left a lock of malloc held, SIGALRM ends the process.
        sigset_t alarms;
        sigemptyset(&alarms);
        sigaddset(&alarms, SIGALRM);
        sigprocmask(SIG_UNBLOCK, &alarms, NULL);
        alarm(reportSeconds);
        report(number, interruptedAddress(context));
        alarm(0);
    }
    sigaction(number, &earlierActions[number], NULL);
    // A faulting instruction runs again and raises the signal by itself.
    if (cause->si_code <= 0 || number == SIGTRAP) raise(number);
}

void dmq_report_crashes(dmq_crash_reporter newReporter) {
    int isInstalled = reporter != NULL;
    reporter = newReporter;
    if (isInstalled) return;
    // The first call loads the unwinder, which a signal handler must not do.
    void *unused;
    backtrace(&unused, 1);
    struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (size_t index = 0; index < sizeof fatalSignals / sizeof *fatalSignals; index++) {
        sigaction(fatalSignals[index], &action, &earlierActions[fatalSignals[index]]);
    }
}
