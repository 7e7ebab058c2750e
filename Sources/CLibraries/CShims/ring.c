#include "CShims.h"

#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

int dmq_enable_ring(int descriptor) {
    enum { register_enable_rings = 12 };
    return (int)syscall(SYS_io_uring_register, descriptor, register_enable_rings, (void *)0, 0);
}

int dmq_enter_ring_idly(int descriptor, unsigned preparedCount, int64_t nanoseconds) {
    // Declared here, because the headers of older systems lack them.
    enum { get_events = 1 << 0, extended_argument = 1 << 3, no_iowait = 1 << 7 };
    struct { int64_t seconds, nanoseconds; } limit = {nanoseconds / 1000000000, nanoseconds % 1000000000};
    struct { uint64_t signals; uint32_t signalsSize, padding; uint64_t limit; } argument = {
        .limit = nanoseconds < 0 ? 0 : (uintptr_t)&limit};
    long answer = syscall(SYS_io_uring_enter, descriptor, preparedCount, 1,
                          get_events | extended_argument | no_iowait, &argument, sizeof argument);
    return answer < 0 ? -errno : (int)answer;
}
