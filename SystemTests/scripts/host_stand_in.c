// For LD_PRELOAD: makes the machine look like one with kernel TLS, and with an authority of the tests among
// the system's. Used by host.py.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

// The kernel offers TLS. An attempt to give it keys fails, and creates the file that STAND_IN_KEYS names.
int setsockopt(int descriptor, int level, int option, const void *value, socklen_t length) {
    if (level == IPPROTO_TCP && option == TCP_ULP) return 0;
    if (level == SOL_TLS) {
        close(creat(getenv("STAND_IN_KEYS"), 0600));
        errno = ENOPROTOOPT;
        return -1;
    }
    int (*next)(int, int, int, const void *, socklen_t) = dlsym(RTLD_NEXT, "setsockopt");
    return next(descriptor, level, option, value, length);
}

// libcurl loads the system's directory of authorities with this function. It gets STAND_IN_AUTHORITIES
// instead.
int X509_STORE_load_path(void *store, const char *path) {
    (void)path;
    int (*next)(void *, const char *) = dlsym(RTLD_NEXT, "X509_STORE_load_path");
    return next(store, getenv("STAND_IN_AUTHORITIES"));
}
