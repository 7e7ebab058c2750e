#define _GNU_SOURCE
#include "CShims.h"

#include <errno.h>
#include <fcntl.h>

int dmq_open(const char *path, int flags, unsigned mode) {
    // With relatime each read behind a write updates the inode, and consumers at the end of a log read behind
    // each write. Only the owner of a file may switch that off.
    if ((flags & O_ACCMODE) == O_RDWR) {
        int descriptor = open(path, flags | O_NOATIME, mode);
        if (descriptor >= 0 || errno != EPERM) return descriptor;
    }
    return open(path, flags, mode);
}
