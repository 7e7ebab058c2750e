// Counts a broker's rolls, deletions and checkpoints by the names in its log directory. inotify queues the
// changes, so counting costs nothing during a run and works with any release.
#define _GNU_SOURCE
#include "CBaseline.h"
#include <errno.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

enum { appeared = IN_CREATE | IN_MOVED_TO, vanished = IN_DELETE | IN_MOVED_FROM };

int dmq_watch_open(void) { return inotify_init1(IN_NONBLOCK | IN_CLOEXEC); }

int dmq_watch_add(int watch, const char *directory) {
    return inotify_add_watch(watch, directory, appeared | vanished) < 0 ? -1 : 0;
}

static void count(const struct inotify_event *event, dmq_log_changes *changes) {
    if (event->len == 0) return;
    const char *extension = strrchr(event->name, '.');
    if (extension && strcmp(extension, ".log") == 0) {
        if (event->mask & appeared) changes->rollCount++;
        if (event->mask & vanished) changes->deletionCount++;
    } else if (strcmp(event->name, "recovery-point-offset-checkpoint") == 0 && (event->mask & appeared)) {
        changes->checkpointCount++;
    }
}

int dmq_watch_count(int watch, dmq_log_changes *changes) {
    _Alignas(struct inotify_event) char events[4096];
    ssize_t byteCount;
    while ((byteCount = read(watch, events, sizeof events)) > 0) {
        for (const char *at = events; at < events + byteCount;) {
            const struct inotify_event *event = (const struct inotify_event *)at;
            errno = EOVERFLOW;
            if (event->mask & IN_Q_OVERFLOW) return -1;
            count(event, changes);
            at += sizeof *event + event->len;
        }
    }
    return errno == EAGAIN ? 0 : -1;
}
