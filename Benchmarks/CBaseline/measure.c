#define _GNU_SOURCE
#include "CBaseline.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

static uint64_t nanoseconds(struct timeval time) {
    return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_usec * 1000u;
}

static dmq_processor_time processor_time(int who) {
    struct rusage usage;
    memset(&usage, 0, sizeof usage);
    getrusage(who, &usage);
    dmq_processor_time time = {
        .user = nanoseconds(usage.ru_utime),
        .system = nanoseconds(usage.ru_stime),
        .involuntarySwitches = (uint64_t)usage.ru_nivcsw,
    };
    time.total = time.user + time.system;
    return time;
}

dmq_processor_time dmq_process_time(void) { return processor_time(RUSAGE_SELF); }

uint64_t dmq_nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

void dmq_pin_file(const char *path) {
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return;
    size_t byteCount = (size_t)lseek(file, 0, SEEK_END);
    void *memory = mmap(NULL, byteCount, PROT_READ, MAP_SHARED, file, 0);
    if (memory != MAP_FAILED && mlock(memory, byteCount) != 0) munmap(memory, byteCount);
    close(file);
}

int dmq_touch_memory(size_t byteCount) {
    enum { pageByteCount = 4096, reportedByteCount = 2 << 20 };
    if (byteCount == 0) return 0;
    char *memory = mmap(NULL, byteCount, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) return -1;
    // Page by page, as the page cache will take them.
    madvise(memory, byteCount, MADV_NOHUGEPAGE);
    for (size_t at = 0; at < byteCount; at += pageByteCount) memory[at] = 1;
    // The kernel returns free blocks of 2 MiB to the host after two seconds (free page reporting), so longer
    // runs would pay for them again. One page of each block stays in use until the process ends.
    for (size_t at = pageByteCount; at < byteCount; at += reportedByteCount) {
        size_t count = reportedByteCount - pageByteCount;
        if (count > byteCount - at) count = byteCount - at;
        if (madvise(memory + at, count, MADV_DONTNEED) != 0) return -1;
    }
    return 0;
}

double dmq_load_average(void) {
    double average = 0;
    return getloadavg(&average, 1) == 1 ? average : 0;
}

void dmq_show(const char *text) {
    size_t left = strlen(text);
    while (left > 0) {
        ssize_t written = write(STDERR_FILENO, text, left);
        if (written <= 0) return;
        text += written;
        left -= (size_t)written;
    }
}

const char *dmq_error_text(void) { return strerror(errno); }

void dmq_flush_output(void) { fflush(stdout); }

void dmq_nap(uint64_t nanoseconds) {
    struct timespec left = {(time_t)(nanoseconds / 1000000000u), (long)(nanoseconds % 1000000000u)};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
}

_Noreturn void dmq_exit(int status) { exit(status); }
