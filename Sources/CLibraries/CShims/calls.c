#include "CShims.h"

#include <sys/syscall.h>
#include <unistd.h>

int dmq_thread_id(void) { return (int)syscall(SYS_gettid); }

int dmq_epoll_wait_briefly(int descriptor, void *events, int capacity, int nanoseconds) {
    // The headers of older systems lack the number, which is the same on all processors.
    enum { epoll_pwait2_number = 441 };
    // Seconds and nanoseconds, as in the kernel's timespec.
    const int64_t limit[2] = {0, nanoseconds};
    return (int)syscall(epoll_pwait2_number, descriptor, events, capacity, limit, NULL, (size_t)0);
}

#define CALL(name, descriptor, path) \
    case SYS_##name: return (dmq_system_call){#name, descriptor, path}
#define ON_DESCRIPTOR(name) CALL(name, 0, -1)
#define ON_PATH(name, argument) CALL(name, -1, argument)
#define WITHOUT_FILE(name) CALL(name, -1, -1)

dmq_system_call dmq_describe_system_call(long number) {
    switch (number) {
        ON_DESCRIPTOR(read); ON_DESCRIPTOR(pread64); ON_DESCRIPTOR(preadv); ON_DESCRIPTOR(preadv2);
        ON_DESCRIPTOR(write); ON_DESCRIPTOR(writev); ON_DESCRIPTOR(pwrite64); ON_DESCRIPTOR(pwritev);
        ON_DESCRIPTOR(pwritev2); ON_DESCRIPTOR(fsync); ON_DESCRIPTOR(fdatasync); ON_DESCRIPTOR(syncfs);
        ON_DESCRIPTOR(sync_file_range); ON_DESCRIPTOR(fallocate); ON_DESCRIPTOR(ftruncate);
        ON_DESCRIPTOR(fadvise64); ON_DESCRIPTOR(fstat); ON_DESCRIPTOR(fstatfs); ON_DESCRIPTOR(getdents64);
        ON_DESCRIPTOR(fcntl); ON_DESCRIPTOR(flock); ON_DESCRIPTOR(close);
        CALL(sendfile, 1, -1); CALL(mmap, 4, -1);
        // glibc implements fstat with this call and an empty path.
        CALL(newfstatat, 0, 1);
        ON_PATH(statfs, 0); ON_PATH(openat, 1); ON_PATH(mkdirat, 1); ON_PATH(unlinkat, 1); ON_PATH(statx, 1);
        ON_PATH(renameat, 1); ON_PATH(renameat2, 1); ON_PATH(faccessat, 1); ON_PATH(fchmodat, 1);
        ON_PATH(readlinkat, 1);
        WITHOUT_FILE(futex); WITHOUT_FILE(msync); WITHOUT_FILE(munmap); WITHOUT_FILE(madvise);
        WITHOUT_FILE(io_uring_enter); WITHOUT_FILE(epoll_pwait);
#ifdef SYS_mkdir
        // Newer processors have only the calls above.
        ON_PATH(open, 0); ON_PATH(mkdir, 0); ON_PATH(rmdir, 0); ON_PATH(unlink, 0); ON_PATH(rename, 0);
        ON_PATH(stat, 0); ON_PATH(lstat, 0); ON_PATH(access, 0); ON_PATH(chmod, 0); ON_PATH(readlink, 0);
        WITHOUT_FILE(epoll_wait);
#endif
    default: return (dmq_system_call){NULL, -1, -1};
    }
}
