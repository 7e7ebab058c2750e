// A libcurl.so.4 that refuses what version 7.61 does not know, and passes the rest to the library LIBCURL.
#include <dlfcn.h>

enum { LAST_OPTION = 278, LAST_INFO = 56, UNKNOWN_OPTION = 48 };

// Linux passes integers and pointers in the same registers, also as variable arguments.
static long call(const char *name, long first, long second, long third) {
    long (*function)(long, ...) = (long (*)(long, ...))dlsym(dlopen(LIBCURL, RTLD_NOW), name);
    return function(first, second, third);
}

#define PASS(name) long name(long first, long second) { return call(#name, first, second, 0); }
PASS(curl_global_init)
PASS(curl_easy_init)
PASS(curl_easy_perform)
PASS(curl_easy_reset)
PASS(curl_easy_cleanup)
PASS(curl_easy_strerror)
PASS(curl_slist_append)
PASS(curl_slist_free_all)

long curl_easy_setopt(long handle, int option, long value) {
    return option % 10000 > LAST_OPTION ? UNKNOWN_OPTION : call("curl_easy_setopt", handle, option, value);
}

long curl_easy_getinfo(long handle, int item, long result) {
    return (item & 0xFFFFF) > LAST_INFO ? UNKNOWN_OPTION : call("curl_easy_getinfo", handle, item, result);
}
