// Keeps the program's arguments. Swift's runtime searches for them below `environ`, and finds none once a
// preloaded library, such as libfaketime, has set a variable.
#include "CShims.h"

static char **arguments;

// glibc passes the arguments of main to constructors too.
__attribute__((constructor)) static void keepArguments(int count, char **values) {
    (void)count;
    arguments = values;
}

const char *dmq_argument(int index) { return arguments[index]; }
