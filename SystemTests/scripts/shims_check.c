// Tests the functions of CShims without Swift, for processors that can only be emulated. It prints the
// CRC routines that it has checked, and ends with status 0 from within the report of a crash.
#define _GNU_SOURCE
#include "CShims.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CHECK(condition) \
    do { \
        if (!(condition)) { \
            fprintf(stderr, "line %d: %s\n", __LINE__, #condition); \
            _exit(1); \
        } \
    } while (0)

// Stands in for Swift's runtime.
char *swift_demangle(const char *name, size_t length, char *output, size_t *outputLength, uint32_t flags) {
    (void)name, (void)length, (void)output, (void)outputLength, (void)flags;
    return NULL;
}

static uint32_t crcByBits(const uint8_t *bytes, size_t count) {
    uint32_t crc = ~0u;
    for (size_t bit = 0; bit < 8 * count; bit++) {
        crc = (crc >> 1) ^ ((crc ^ (bytes[bit / 8] >> bit % 8)) & 1 ? 0x82F63B78u : 0);
    }
    return ~crc;
}

static void checkChecksums(void) {
    static uint8_t bytes[5000];
    for (size_t index = 0; index < sizeof bytes; index++) bytes[index] = (uint8_t)rand();
    CHECK(dmq_crc32c(0, "123456789", 9) == 0xE3069283u);
    for (int routine = 0; routine < dmq_crc32c_routine_count(); routine++) {
        for (size_t count = 0; count < sizeof bytes - 8; count += 1 + count / 16) {
            for (const uint8_t *start = bytes; start < bytes + 8; start++) {
                size_t half = count / 2;
                uint32_t first = dmq_crc32c_by(routine, 0, start, half);
                CHECK(dmq_crc32c_by(routine, first, start + half, count - half) == crcByBits(start, count));
            }
        }
        printf("%s\n", dmq_crc32c_routine_name(routine));
    }
}

static void checkFaultOfMapping(const char *path) {
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    int file = dmq_open(path, O_RDWR | O_CREAT, 0600);
    CHECK(file >= 0 && ftruncate(file, (off_t)(2 * page)) == 0);
    volatile char *mapped = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    CHECK(mapped != MAP_FAILED);
    dmq_mapping_guard *guard = dmq_guard_mapping((void *)mapped, 2 * page, path);
    mapped[page] = 1;
    CHECK(!dmq_mapping_has_failed(guard) && ftruncate(file, 0) == 0);
    CHECK(mapped[page] == 0 && dmq_mapping_has_failed(guard));
    CHECK(dmq_failed_mapping_count() == 1 && strcmp(dmq_failed_mapping_path(0), path) == 0);
}

static void checkSystemCalls(void) {
    CHECK(dmq_thread_id() == getpid());
    CHECK(strcmp(dmq_describe_system_call(SYS_fdatasync).name, "fdatasync") == 0);
    CHECK(dmq_describe_system_call(SYS_renameat).pathArgument == 1);
    CHECK(dmq_describe_system_call(SYS_getpid).name == NULL);
}

static void noteCrash(int number, const char *thread, const dmq_frame *frames, int count) {
    (void)thread;
    CHECK(number == SIGTRAP || number == SIGILL);
    CHECK(count >= 2 && frames[0].function && strcmp(frames[0].function, "crash") == 0);
    CHECK(frames[1].function && strcmp(frames[1].function, "main") == 0);
    fflush(stdout);
    _exit(0);
}

__attribute__((noinline)) static void crash(void) { __builtin_trap(); }

int main(int count, char **arguments) {
    CHECK(count == 2 && strcmp(dmq_argument(1), arguments[1]) == 0 && dmq_argument(2) == NULL);
    checkChecksums();
    checkSystemCalls();
    checkFaultOfMapping(arguments[1]);
    dmq_report_crashes(noteCrash);
    crash();
    return 1;
}
