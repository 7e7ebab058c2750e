// For LD_PRELOAD: stands in for a name server. The address of a name is in the file of that name in the
// folder STAND_IN_NAMES, so that a test can change it. No real name server is asked. Used by test_quorum.py.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **result) {
    char path[4096], address[64];
    snprintf(path, sizeof path, "%s/%s", getenv("STAND_IN_NAMES"), name ? name : "-");
    FILE *file = fopen(path, "re");
    if (file) {
        if (fscanf(file, "%63s", address) == 1) name = address;
        fclose(file);
    }
    struct addrinfo numeric = hints ? *hints : (struct addrinfo){0};
    numeric.ai_flags |= AI_NUMERICHOST;
    __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
    return next(name, service, &numeric, result);
}
