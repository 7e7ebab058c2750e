// The file under a volume's loop device. It keeps its blocks in memory, and delays each reply until a device
// with the given limits would have finished. It speaks the kernel's protocol, so dmq-bench needs no libfuse.
#define _GNU_SOURCE
#include "limited_device.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/// The queue is larger than a loop device's. If it is full all the same, further requests wait in the kernel.
enum { queueLimit = 1024, pageBytes = 4096 };
/// Only written blocks take memory. The size keeps the broker's reserves of free space out of a measurement.
static const uint64_t deviceBytes = 500ull << 30;
static const uint64_t second = 1000000000;
/// Unused capacity is saved for this long.
static const uint64_t burstNanoseconds = 100000000;

typedef struct {
    uint64_t unique, position, due;
    uint32_t byteCount;
    int isRead, isErasure;
} transfer;

typedef struct {
    int fuse;
    char mode, *blocks;
    device_limits limits;
    /// Until when earlier transfers have used up each limit.
    uint64_t requestsBusy, bytesBusy;
    /// The bytes of the last transfer, and of the neighbours that count as one request with it.
    uint64_t mergedBytes;
    /// A ring, in the order of arrival and so of `due`.
    transfer queue[queueLimit];
    uint64_t first, end;
} device;

static uint64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * second + (uint64_t)time.tv_nsec;
}

static uint64_t later(uint64_t one, uint64_t other) { return one > other ? one : other; }

static void reply(const device *self, uint64_t unique, int error, const void *body, size_t byteCount) {
    struct fuse_out_header header = {(uint32_t)(sizeof header + byteCount), -error, unique};
    struct iovec parts[] = {{&header, sizeof header}, {(void *)body, byteCount}};
    // Other errors mean that the kernel no longer waits for the reply.
    while (writev(self->fuse, parts, 2) < 0 && errno == EINTR) {}
}

/// Counts a transfer against the limits, and returns when it ends.
static uint64_t charge(device *self, const transfer *next) {
    uint64_t time = now(), saved = later(time, burstNanoseconds) - burstNanoseconds;
    const transfer *last = &self->queue[(self->end - 1) % queueLimit];
    // Neighbours that wait together count as one request, as on a cloud's volume.
    int merges = last->due > time && last->isRead == next->isRead &&
                 last->position + last->byteCount == next->position &&
                 self->mergedBytes + next->byteCount <= deviceRequestBytes;
    self->mergedBytes = (merges ? self->mergedBytes : 0) + next->byteCount;
    if (!merges) {
        self->requestsBusy = later(self->requestsBusy, saved) + second / self->limits.requestsPerSecond;
    }
    self->bytesBusy =
        later(self->bytesBusy, saved) + next->byteCount * 1000ull / self->limits.megabytesPerSecond;
    return later(time, later(self->requestsBusy, self->bytesBusy)) + self->limits.microseconds * 1000ull;
}

/// Queues a write of `bytes`, or a read if they are NULL.
static void admit(device *self, uint64_t unique, uint64_t position, uint32_t byteCount, const void *bytes) {
    if (position > deviceBytes || byteCount > deviceBytes - position) {
        reply(self, unique, EIO, NULL, 0);
        return;
    }
    transfer next = {.unique = unique, .position = position, .byteCount = byteCount, .isRead = !bytes};
    if (self->mode != deviceUnlimited) next.due = charge(self, &next);
    if (bytes) memcpy(self->blocks + position, bytes, byteCount);
    self->queue[self->end++ % queueLimit] = next;
}

/// Zeroes blocks, and frees their memory. The kernel asks for this to discard blocks, and to write zeros,
/// so a range of the size of a write takes as long as one.
static void erase(device *self, uint64_t unique, uint64_t position, uint64_t byteCount) {
    if (position > deviceBytes || byteCount > deviceBytes - position) {
        reply(self, unique, EIO, NULL, 0);
        return;
    }
    uint64_t head = (pageBytes - position % pageBytes) % pageBytes;
    if (head > byteCount) head = byteCount;
    uint64_t tail = (byteCount - head) % pageBytes;
    memset(self->blocks + position, 0, head);
    madvise(self->blocks + position + head, byteCount - head - tail, MADV_DONTNEED);
    memset(self->blocks + position + byteCount - tail, 0, tail);
    transfer next = {.unique = unique, .position = position, .isErasure = 1};
    if (byteCount <= deviceRequestBytes) next.byteCount = (uint32_t)byteCount;
    if (self->mode != deviceUnlimited) next.due = charge(self, &next);
    self->queue[self->end++ % queueLimit] = next;
}

/// Replies to the transfers that are due. Returns the nanoseconds until the next one, or 0 if there is none.
static uint64_t complete(device *self) {
    for (; self->first < self->end; self->first++) {
        const transfer *next = &self->queue[self->first % queueLimit];
        uint64_t time = now();
        if (self->mode == deviceLimited && next->due > time) return next->due - time;
        struct fuse_write_out written = {.size = next->byteCount};
        if (next->isRead) reply(self, next->unique, 0, self->blocks + next->position, next->byteCount);
        else reply(self, next->unique, 0, &written, next->isErasure ? 0 : sizeof written);
    }
    return 0;
}

static void handle(device *self, const struct fuse_in_header *header) {
    const struct fuse_read_in *reading = (const void *)(header + 1);
    const struct fuse_write_in *writing = (const void *)(header + 1);
    const struct fuse_fallocate_in *erasing = (const void *)(header + 1);
    // A loop device takes discards only if it can learn the size of its file's blocks.
    static const struct fuse_statfs_out sizes = {.st = {.bsize = pageBytes, .frsize = pageBytes}};
    static const struct fuse_init_out features = {
        .major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION,
        .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
        .max_background = queueLimit, .congestion_threshold = queueLimit,
        .max_write = deviceRequestBytes, .max_pages = 2 * deviceRequestBytes / pageBytes};
    struct fuse_attr_out attributes = {
        .attr_valid = UINT32_MAX,
        .attr = {.ino = FUSE_ROOT_ID, .size = deviceBytes, .mode = S_IFREG | 0600, .nlink = 1}};
    struct fuse_open_out opened = {0};
    switch (header->opcode) {
    case FUSE_READ: admit(self, header->unique, reading->offset, reading->size, NULL); break;
    case FUSE_WRITE: admit(self, header->unique, writing->offset, writing->size, writing + 1); break;
    case FUSE_FALLOCATE: erase(self, header->unique, erasing->offset, erasing->length); break;
    case FUSE_STATFS: reply(self, header->unique, 0, &sizes, sizeof sizes); break;
    case FUSE_INIT: reply(self, header->unique, 0, &features, sizeof features); break;
    case FUSE_GETATTR: reply(self, header->unique, 0, &attributes, sizeof attributes); break;
    case FUSE_OPEN: reply(self, header->unique, 0, &opened, sizeof opened); break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET: break;
    default: reply(self, header->unique, ENOSYS, NULL, 0);
    }
}

/// A killed process unmounts before its pipes close, which a hang would block for good. Its locks end first.
static int has_owner(int control) {
    struct flock lock = {.l_type = F_RDLCK};
    return fcntl(control, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

void dmq_serve_device(int fuse, int control, device_limits limits) {
    static _Alignas(struct fuse_in_header) char request[deviceRequestBytes + pageBytes];
    device self = {.fuse = fuse, .limits = limits};
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
    self.blocks = mmap(NULL, deviceBytes, PROT_READ | PROT_WRITE, flags, -1, 0);
    if (self.blocks == MAP_FAILED || read(control, &self.mode, 1) != 1) return;
    for (;;) {
        if (self.mode == deviceHung && !has_owner(control)) self.mode = deviceUnlimited;
        uint64_t wait = self.mode == deviceHung ? second / 10 : complete(&self);
        struct timespec timeout = {(time_t)(wait / second), (long)(wait % second)};
        int hasRoom = self.end - self.first < queueLimit;
        struct pollfd sources[] = {{hasRoom ? fuse : -1, POLLIN, 0}, {control, POLLIN, 0}};
        if (ppoll(sources, 2, wait ? &timeout : NULL, NULL) <= 0) continue;
        if (sources[1].revents) {
            if (read(control, &self.mode, 1) == 1) continue;
            control = -1;
            self.mode = deviceUnlimited;
        } else if (read(fuse, request, sizeof request) > 0) {
            handle(&self, (const struct fuse_in_header *)request);
        } else if (errno != EAGAIN && errno != EINTR && errno != ENOENT) {
            return;
        }
    }
}
