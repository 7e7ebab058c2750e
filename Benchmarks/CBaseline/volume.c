// A real file system on a loop device over limited_device.c.
//
// The kernel undoes it however this process ends. The mount is in a namespace that ends with the process, the
// loop device detaches when its file system is gone, and that ends the FUSE connection. A second process
// serves the connection until then, and removes the loop device. It must stay outside the namespace: as its
// last member it would unmount while it exits, and wait for its own replies for good.
#define _GNU_SOURCE
#include "include/CVolume.h"
#include "limited_device.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/// Together five seconds, for others to close their files. The ring of a killed broker takes a moment.
enum { attemptLimit = 500, pauseMicroseconds = 10000 };

typedef struct {
    char folder[PATH_MAX], device[32];
    const char *fileSystem;
    device_limits limits;
    int loopNumber, loop, fuse, control, mountCount;
    pid_t server;
} volume;

static int signalPipe[2];

static int parse_limits(const char *text, device_limits *limits) {
    // AWS's gp3.
    if (strcmp(text, "cloud") == 0) text = "3000,125,700";
    // A drive with 400,000 requests and 3 GB a second and 100 microseconds, slowed down 50 times.
    if (strcmp(text, "parallel") == 0) text = "8000,60,5000";
    char more;
    int count = sscanf(text, "%9u,%9u,%9u%c", &limits->requestsPerSecond, &limits->megabytesPerSecond,
                       &limits->microseconds, &more);
    return count == 3 && !strchr(text, '-') && limits->requestsPerSecond && limits->megabytesPerSecond;
}

/// Prints why a call has failed, and returns the exit status for it.
static int failure(const char *action, const char *object) {
    int isLacking = errno == EPERM || errno == EACCES || errno == ENOENT || errno == ENODEV ||
                    errno == ENXIO || errno == EROFS;
    dprintf(1, "cannot %s %s: %m\n", action, object);
    return isLacking ? dmq_volume_unavailable : 1;
}

static int write_text(const char *path, const char *text) {
    int file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0) return -1;
    ssize_t count = write(file, text, strlen(text));
    close(file);
    return count < 0 ? -1 : 0;
}

static int tune(const volume *self, const char *name, const char *value) {
    char path[128];
    snprintf(path, sizeof path, "/sys/block/loop%d/%s", self->loopNumber, name);
    return write_text(path, value);
}

static int set_mode(const volume *self, char mode) {
    return write(self->control, &mode, 1) == 1 ? 0 : failure("reach", "the device's process");
}

static _Noreturn void serve(const volume *self, int control, int loops) {
    // Signals to the process group must not take the device away under its file system.
    setsid();
    for (int standard = 0; standard < 3; standard++) close(standard);
    prctl(PR_SET_NAME, "limited-device");
    // Replies must be punctual on busy cores.
    prctl(PR_SET_TIMERSLACK, 1ul);
    setpriority(PRIO_PROCESS, 0, -10);
    // When memory is short, this process must not wait for write-back to itself, and is the one to end.
    prctl(PR_SET_IO_FLUSHER, 1ul, 0ul, 0ul, 0ul);
    write_text("/proc/self/oom_score_adj", "1000");
    dmq_serve_device(self->fuse, control, self->limits);
    close(self->fuse);
    for (int attempt = 0; attempt < attemptLimit; attempt++) {
        if (ioctl(loops, LOOP_CTL_REMOVE, self->loopNumber) >= 0 || errno != EBUSY) break;
        usleep(pauseMicroseconds);
    }
    _exit(0);
}

static int start_server(volume *self) {
    int ends[2];
    self->fuse = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    if (self->fuse < 0) return failure("open", "/dev/fuse");
    if (pipe2(ends, O_CLOEXEC) != 0) return failure("create", "a pipe");
    int loops = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    if (loops < 0) return failure("open", "/dev/loop-control");
    // A new loop device, because an existing one would keep the settings for its next user.
    self->loopNumber = ioctl(loops, LOOP_CTL_ADD, -1);
    if (self->loopNumber < 0) {
        int failed = failure("add", "a loop device");
        close(loops);
        return failed;
    }
    snprintf(self->device, sizeof self->device, "/dev/loop%d", self->loopNumber);
    self->control = ends[1];
    self->server = fork();
    if (self->server == 0) {
        close(self->control);
        serve(self, ends[0], loops);
    }
    int status = self->server < 0 ? failure("start", "the device's process") : 0;
    if (status) ioctl(loops, LOOP_CTL_REMOVE, self->loopNumber);
    close(ends[0]);
    close(loops);
    return status;
}

static int attach_device(volume *self) {
    char path[PATH_MAX + 8], options[80];
    snprintf(path, sizeof path, "%s/blocks", self->folder);
    snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other", self->fuse,
             S_IFREG);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
        return failure("create", "a mount namespace");
    }
    // It takes the mount point of the file, so nothing is written to the caller's folder.
    if (mount("none", self->folder, "tmpfs", 0, NULL) != 0) return failure("mount on", self->folder);
    self->mountCount++;
    if (mknod(path, S_IFREG | 0600, 0) != 0 || mount("none", path, "fuse", 0, options) != 0) {
        return failure("mount", "FUSE");
    }
    // The connection must break if its server dies.
    close(self->fuse);
    if (set_mode(self, deviceUnlimited) != 0) return 1;
    self->loop = open(self->device, O_RDWR | O_CLOEXEC);
    if (self->loop < 0) return failure("open", self->device);
    int file = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
    if (file < 0) return failure("open", "the device's file");
    struct loop_config configuration = {
        .fd = (uint32_t)file, .block_size = 512, .info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO};
    int status = ioctl(self->loop, LOOP_CONFIGURE, &configuration) ? failure("attach", self->device) : 0;
    close(file);
    return status;
}

static int tune_device(const volume *self) {
    char kibibytes[16];
    snprintf(kibibytes, sizeof kibibytes, "%d", deviceRequestBytes >> 10);
    // A completed write is durable, so the device gets no flushes. Kernels differ in their read-ahead.
    if (tune(self, "queue/write_cache", "write through") || tune(self, "queue/max_sectors_kb", kibibytes) ||
        tune(self, "queue/read_ahead_kb", "128")) {
        return failure("tune", self->device);
    }
    // With at most 256 MiB of dirty pages, a short run shows the lasting rate.
    if (tune(self, "bdi/strict_limit", "1") || tune(self, "bdi/max_bytes", "268435456")) {
        dprintf(2, "the volume's dirty pages have no limit of their own, which needs Linux 6.2: %m\n");
    }
    return 0;
}

static int format_and_mount(volume *self) {
    char *xfs[] = {"mkfs.xfs", "-q", "-K", "-l", "size=64m", self->device, NULL};
    // Otherwise the kernel would zero the inode tables during the measurement.
    char *ext4[] = {"mkfs.ext4", "-q", "-E", "nodiscard,assume_storage_prezeroed=1", self->device, NULL};
    char **command = strcmp(self->fileSystem, "xfs") == 0 ? xfs : ext4;
    pid_t child;
    int status;
    errno = posix_spawnp(&child, command[0], NULL, NULL, command, environ);
    if (errno != 0 || waitpid(child, &status, 0) < 0) return failure("run", command[0]);
    if (status != 0) {
        dprintf(1, "%s has failed\n", command[0]);
        return 1;
    }
    if (mount(self->device, self->folder, self->fileSystem, MS_NOATIME, NULL) != 0) {
        return failure("mount", self->fileSystem);
    }
    self->mountCount++;
    return set_mode(self, deviceLimited);
}

static void forward_signal(int number) {
    int saved = errno;
    if (write(signalPipe[1], &number, sizeof number) < 0) errno = saved;
}

/// Uses handlers, since other threads of the process may get the signals.
static int catch_signals(void) {
    if (pipe2(signalPipe, O_CLOEXEC) != 0) return failure("create", "a pipe");
    const int numbers[] = {SIGUSR1, SIGUSR2, SIGTERM, SIGINT, SIGHUP, SIGPIPE};
    struct sigaction action = {.sa_handler = forward_signal, .sa_flags = SA_RESTART};
    sigemptyset(&action.sa_mask);
    for (size_t at = 0; at < sizeof numbers / sizeof *numbers; at++) sigaction(numbers[at], &action, NULL);
    pthread_sigmask(SIG_SETMASK, &action.sa_mask, NULL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    return 0;
}

static int hold(const volume *self) {
    if (lockf(self->control, F_TLOCK, 0) != 0) return failure("lock", "a pipe");
    // The namespace belongs to this thread.
    dprintf(1, "/proc/%d/root%s\n", gettid(), self->folder);
    dprintf(1, "%s: %u requests/s, %u MB/s, %u us\n", self->device, self->limits.requestsPerSecond,
            self->limits.megabytesPerSecond, self->limits.microseconds);
    int number;
    while (read(signalPipe[0], &number, sizeof number) > 0 && (number == SIGUSR1 || number == SIGUSR2)) {
        if (set_mode(self, number == SIGUSR1 ? deviceHung : deviceLimited) != 0) return 1;
        dprintf(1, "%s\n", number == SIGUSR1 ? "hung" : "resumed");
    }
    return 0;
}

/// Does what the end of the process would do, and waits for it, so that it cannot disturb the next run.
static void undo(volume *self) {
    close(self->control);
    if (self->loop >= 0) close(self->loop);
    while (self->mountCount-- > 0) umount2(self->folder, MNT_DETACH);
    for (int attempt = 0; attempt < attemptLimit && waitpid(self->server, NULL, WNOHANG) == 0; attempt++) {
        usleep(pauseMicroseconds);
    }
}

int dmq_volume_run(const char *folder, const char *profile, const char *fileSystem) {
    volume self = {.fileSystem = fileSystem, .loop = -1};
    const char *fault = NULL;
    if (!realpath(folder, self.folder) || !self.folder[1]) fault = "the folder must exist, and not be /";
    if (strcmp(fileSystem, "xfs") && strcmp(fileSystem, "ext4")) fault = "a file system is xfs or ext4";
    if (!parse_limits(profile, &self.limits)) {
        fault = "a profile is cloud, parallel or REQUESTS,MEGABYTES,MICROSECONDS, with limits above 0";
    }
    if (fault) {
        dprintf(1, "%s\n", fault);
        return 2;
    }
    int status = catch_signals();
    if (status == 0) status = start_server(&self);
    if (status != 0) return status;
    status = attach_device(&self);
    if (status == 0) status = tune_device(&self);
    if (status == 0) status = format_and_mount(&self);
    if (status == 0) status = hold(&self);
    undo(&self);
    return status;
}

int dmq_volume_trim(const char *path) {
    int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) return -1;
    int result = ioctl(folder, FITRIM, &(struct fstrim_range){.len = UINT64_MAX});
    close(folder);
    return result;
}
