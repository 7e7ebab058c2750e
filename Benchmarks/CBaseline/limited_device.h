#pragma once
#include <stdint.h>

/// Reads and writes share these limits.
typedef struct {
    unsigned requestsPerSecond, megabytesPerSecond;
    /// The time of a request below the limits. Any number of requests overlap.
    unsigned microseconds;
} device_limits;

enum { deviceRequestBytes = 256 << 10 };

/// The bytes on a device's control pipe. A device starts without limits, so that formatting is quick.
enum { deviceUnlimited = 'u', deviceLimited = 'l', deviceHung = 'h' };

/// Serves a FUSE connection whose root is one large file in memory, until the kernel ends the connection.
/// The connection must be mounted before the first byte on `control`. The end of `control` ends all delays.
/// A hang lasts only while the writer holds a record lock on `control`.
void dmq_serve_device(int fuse, int control, device_limits limits);
