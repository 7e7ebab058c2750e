#define _GNU_SOURCE
#include "CShims.h"

#include <linux/ioprio.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

int dmq_lower_priority(void) {
    // To Linux, process 0 is the calling thread in both calls.
    if (setpriority(PRIO_PROCESS, 0, 10) != 0) return -1;
    return (int)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, 7));
}
