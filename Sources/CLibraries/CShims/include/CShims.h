// The C lines that Swift cannot express: CRC-32C instructions, variadic system calls and a signal handler.
// No policy, and no state beyond the arguments, the choice of a CRC routine and the handlers of signals.
#pragma once
#include <stddef.h>
#include <stdint.h>

/// Continues a CRC-32C (Castagnoli, reflected, initial and final inversion included) over `byteCount` bytes.
/// Start with 0. Uses the best instructions of this processor.
uint32_t dmq_crc32c(uint32_t crc, const void *bytes, size_t byteCount);

/// The same with the portable table, for processors without the instructions and as the reference in tests.
uint32_t dmq_crc32c_table(uint32_t crc, const void *bytes, size_t byteCount);

/// The name of the routine that `dmq_crc32c` uses: "avx512-vpclmulqdq", "sse4.2", "armv8-crc" or "table".
const char *dmq_crc32c_routine(void);

/// The number of routines that this processor can run, the best of them last; the table is number 0.
int dmq_crc32c_routine_count(void);

/// The name of routine `number`, which is less than `dmq_crc32c_routine_count()`.
const char *dmq_crc32c_routine_name(int number);

/// `dmq_crc32c` by routine `number`, for tests and measurements.
uint32_t dmq_crc32c_by(int number, uint32_t crc, const void *bytes, size_t byteCount);

/// Begins to load the cache lines of a range, without waiting for them.
static inline void dmq_prefetch_for_writing(const void *bytes, size_t byteCount) {
    for (size_t position = 0; position < byteCount; position += 64) {
        __builtin_prefetch((const char *)bytes + position, 1);
    }
}

/// An argument of the program, whose name is number 0; NULL for the one after the last.
const char *dmq_argument(int index);

/// open(2), which is variadic. Returns a descriptor or -1 with errno set.
int dmq_open(const char *path, int flags, unsigned mode);

/// Has the calling thread, and no other, give way to others: for the processor (nice 10) and for the disk
/// (the lowest best-effort priority, for which glibc has no call). Returns 0, or -1 with errno set.
int dmq_lower_priority(void);

/// Starts an io_uring that was set up disabled; the calling thread becomes its only issuer. liburing 2.3
/// declares io_uring_enable_rings but its library does not export it. Returns 0, or -1 with errno set.
int dmq_enable_ring(int descriptor);

/// epoll_wait(2) with a time-out in nanoseconds, of less than a second. Needs Linux 5.11; glibc has
/// epoll_pwait2 only since 2.35. Returns the number of events, or -1 with errno set.
int dmq_epoll_wait_briefly(int descriptor, void *events, int capacity, int nanoseconds);

/// The kernel's ID of the calling thread.
int dmq_thread_id(void);

/// A system call in which a thread may wait.
typedef struct {
    /// NULL if the call is not listed.
    const char *name;
    /// The index of the argument that is the descriptor, or the path, of its file; -1 if there is none.
    int descriptorArgument, pathArgument;
} dmq_system_call;

/// Looks up a call by its number, which differs between processors.
dmq_system_call dmq_describe_system_call(long number);

/// A function on the stack of a thread that has crashed.
typedef struct {
    /// In the file of the program or library, as addr2line(1) takes it.
    uintptr_t address;
    /// The path of the library; NULL for the program itself.
    const char *library;
    /// Demangled; NULL if the file has no symbol for the address.
    const char *function;
} dmq_frame;

/// Receives the signal, the name of the thread, and at least one frame, the innermost first.
typedef void (*dmq_crash_reporter)(int signal, const char *thread, const dmq_frame *frames, int count);

/// Calls `reporter` on the thread that gets SIGILL, SIGTRAP, SIGSEGV, SIGBUS or SIGFPE, once in the life of
/// the process. Then the signal takes the course that it would have taken.
void dmq_report_crashes(dmq_crash_reporter reporter);

/// Keeps SIGBUS in one mapped file from ending the process. The mapping shows zeros after a fault.
typedef struct dmq_mapping_guard dmq_mapping_guard;

dmq_mapping_guard *dmq_guard_mapping(void *base, size_t length, const char *path);

/// Must be called before munmap(2).
void dmq_release_mapping_guard(dmq_mapping_guard *guard);

int dmq_mapping_has_failed(dmq_mapping_guard *guard);

/// For handlers of SIGBUS. Returns 1 if `address` is in a guarded mapping and the access may be repeated.
int dmq_absorb_mapping_fault(const void *address);

/// The number of guarded mappings that have failed in this process.
long dmq_failed_mapping_count(void);

/// The file of a failed mapping. `number` counts from 0 and must be below `dmq_failed_mapping_count`.
const char *dmq_failed_mapping_path(long number);
