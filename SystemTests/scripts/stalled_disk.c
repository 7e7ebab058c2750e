// For LD_PRELOAD: stands in for a disk that stalls. A thread that needs an uncached page of the topic "old"
// creates the file that STALLED_DISK_MARK names, and waits until that file is removed. Used by
// cold_reads.py.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

static int is_old(int descriptor) {
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/old-0/") && strstr(path, ".log");
}

static int is_cached(int descriptor, off_t position) {
    size_t size = (size_t)getpagesize();
    unsigned char flags = 1;
    void *page = mmap(NULL, size, PROT_NONE, MAP_SHARED, descriptor, position & ~(off_t)(size - 1));
    if (page == MAP_FAILED) return 1;
    mincore(page, size, &flags);
    munmap(page, size);
    return flags & 1;
}

// The disk stalls once.
static void stall(int descriptor, off_t position) {
    static int has_stalled;
    if (!is_old(descriptor) || is_cached(descriptor, position)) return;
    const char *mark = getenv("STALLED_DISK_MARK");
    if (!__atomic_exchange_n(&has_stalled, 1, __ATOMIC_SEQ_CST)) close(creat(mark, 0600));
    while (access(mark, F_OK) == 0) usleep(1000);
}

ssize_t pread(int descriptor, void *bytes, size_t count, off_t position) {
    stall(descriptor, position);
    ssize_t (*next)(int, void *, size_t, off_t) = dlsym(RTLD_NEXT, "pread");
    return next(descriptor, bytes, count, position);
}

ssize_t sendfile(int socket, int descriptor, off_t *position, size_t count) {
    if (position) stall(descriptor, *position);
    ssize_t (*next)(int, int, off_t *, size_t) = dlsym(RTLD_NEXT, "sendfile");
    return next(socket, descriptor, position, count);
}

int posix_fadvise(int descriptor, off_t position, off_t count, int advice) {
    if (advice == POSIX_FADV_WILLNEED) stall(descriptor, position);
    int (*next)(int, off_t, off_t, int) = dlsym(RTLD_NEXT, "posix_fadvise");
    return next(descriptor, position, count, advice);
}
