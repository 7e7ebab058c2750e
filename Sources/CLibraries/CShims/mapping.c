// Survives SIGBUS in mapped files. The kernel has no other way to report that a mapped page cannot be read
// or made writable. The handler puts zeroed memory in the mapping's place, so that the access completes.
#define _GNU_SOURCE
#include "CShims.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

// Guards are reused but never freed, so the handler walks them without a lock.
struct dmq_mapping_guard {
    // Odd while the guard is in use. A change tells the handler that base and length may not belong together.
    atomic_size_t generation;
    atomic_uintptr_t base;
    atomic_size_t length;
    atomic_int hasFailed;
    char *path;
    dmq_mapping_guard *next, *nextFree, *earlierFailure;
    long failureNumber;
};

static _Atomic(dmq_mapping_guard *) guards, lastFailure;
static dmq_mapping_guard *freeGuards;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct sigaction earlierAction;

static void noteFailure(dmq_mapping_guard *guard) {
    dmq_mapping_guard *earlier = lastFailure;
    do {
        guard->earlierFailure = earlier;
        guard->failureNumber = earlier ? earlier->failureNumber + 1 : 0;
    } while (!atomic_compare_exchange_weak(&lastFailure, &earlier, guard));
}

int dmq_absorb_mapping_fault(const void *address) {
    for (dmq_mapping_guard *guard = guards; guard; guard = guard->next) {
        size_t generation = guard->generation;
        uintptr_t base = guard->base;
        size_t length = guard->length;
        if (generation % 2 == 0 || generation != guard->generation) continue;
        if ((uintptr_t)address - base >= length) continue;
        // Another thread is replacing the mapping; the access is repeated until it has.
        if (atomic_exchange(&guard->hasFailed, 1)) return 1;
        // First, so that a thread that reads the zeros also finds the failure.
        noteFailure(guard);
        int saved = errno, flags = MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS;
        if (mmap((void *)base, length, PROT_READ | PROT_WRITE, flags, -1, 0) == MAP_FAILED) {
            guard->generation++;
            return 0;
        }
        errno = saved;
        return 1;
    }
    return 0;
}

static void handle(int number, siginfo_t *cause, void *context) {
    (void)context;
    if (cause->si_code > 0 && dmq_absorb_mapping_fault(cause->si_addr)) return;
    sigaction(number, &earlierAction, NULL);
    // A faulting instruction runs again and raises the signal by itself.
    if (cause->si_code <= 0) raise(number);
}

// The caller holds the lock.
static dmq_mapping_guard *takeGuard(void) {
    dmq_mapping_guard *guard = freeGuards;
    if (guard) {
        freeGuards = guard->nextFree;
        return guard;
    }
    if (!(guard = calloc(1, sizeof *guard))) abort();
    if (!guards) {
        struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_ONSTACK};
        sigaction(SIGBUS, &action, &earlierAction);
    }
    guard->next = guards;
    guards = guard;
    return guard;
}

dmq_mapping_guard *dmq_guard_mapping(void *base, size_t length, const char *path) {
    pthread_mutex_lock(&lock);
    dmq_mapping_guard *guard = takeGuard();
    pthread_mutex_unlock(&lock);
    if (!(guard->path = strdup(path))) abort();
    guard->base = (uintptr_t)base;
    guard->length = length;
    guard->generation++;
    return guard;
}

void dmq_release_mapping_guard(dmq_mapping_guard *guard) {
    guard->generation++;
    // The list of failures still needs it.
    if (guard->hasFailed) return;
    free(guard->path);
    pthread_mutex_lock(&lock);
    guard->nextFree = freeGuards;
    freeGuards = guard;
    pthread_mutex_unlock(&lock);
}

int dmq_mapping_has_failed(dmq_mapping_guard *guard) { return guard->hasFailed; }

long dmq_failed_mapping_count(void) {
    dmq_mapping_guard *last = lastFailure;
    return last ? last->failureNumber + 1 : 0;
}

const char *dmq_failed_mapping_path(long number) {
    dmq_mapping_guard *guard = lastFailure;
    while (guard->failureNumber != number) guard = guard->earlierFailure;
    return guard->path;
}
