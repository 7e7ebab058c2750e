// For LD_PRELOAD: every volume has 64 GiB free. A broker takes ramfs, which has no size, for a full disk.

#include <sys/statvfs.h>

int statvfs(const char *path, struct statvfs *status) {
    (void)path;
    *status = (struct statvfs){.f_frsize = 4096, .f_blocks = 1 << 24, .f_bavail = 1 << 24};
    return 0;
}
