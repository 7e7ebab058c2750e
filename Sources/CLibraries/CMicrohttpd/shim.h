// libmicrohttpd, and what of it Swift cannot call: MHD_start_daemon takes any number of arguments.
#pragma once
#include <features.h>
#include <microhttpd.h>
#include <string.h>

// What a daemon without a port of its own is made of.
struct dmq_http_settings {
    unsigned int connections;      // at most so many at a time
    unsigned int idle_seconds;     // a connection without a byte for so long ends
    size_t connection_memory;      // bytes for a request's head and the pieces of its body
    void *context;                 // handed to the callbacks
    MHD_AccessHandlerCallback requested;
    MHD_RequestCompletedCallback completed;
    MHD_NotifyConnectionCallback connected;
};

// Leaves paths and queries as they came: whoever takes them apart decodes the parts.
static inline size_t dmq_http_keep(void *context, struct MHD_Connection *connection, char *text) {
    (void) context;
    (void) connection;
    return strlen(text);
}

// A daemon with one thread for all connections, which are handed to it by MHD_add_connection; NULL when there
// is no memory or no thread for it.
static inline struct MHD_Daemon *dmq_http_start(const struct dmq_http_settings *settings) {
    return MHD_start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC,
        0, NULL, NULL, settings->requested, settings->context,
        MHD_OPTION_CONNECTION_LIMIT, settings->connections,
        MHD_OPTION_CONNECTION_TIMEOUT, settings->idle_seconds,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, settings->connection_memory,
        MHD_OPTION_STRICT_FOR_CLIENT, 1,
        MHD_OPTION_UNESCAPE_CALLBACK, dmq_http_keep, NULL,
        MHD_OPTION_NOTIFY_COMPLETED, settings->completed, settings->context,
        MHD_OPTION_NOTIFY_CONNECTION, settings->connected, settings->context,
        MHD_OPTION_END);
}

// The descriptor of a connection.
static inline int dmq_http_descriptor(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *found =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    return found == NULL ? -1 : (int) found->connect_fd;
}

// Hands a connection over, whose descriptor is closed in any case.
static inline int dmq_http_add(struct MHD_Daemon *daemon, int descriptor) {
    struct sockaddr_storage peer;
    socklen_t length = sizeof(peer);
    if (getpeername(descriptor, (struct sockaddr *) &peer, &length) != 0) length = 0;
    return MHD_add_connection(daemon, descriptor, (struct sockaddr *) &peer, length) == MHD_YES;
}

// What the callback for requests is called with, in one value.
struct dmq_http_call {
    void *context;
    struct MHD_Connection *connection;
    const char *url;
    const char *method;
    const char *bytes;   // a part of the body
    size_t *byte_count;  // of the part; set to how many are left for the next call
    void **slot;         // what is kept of the request from call to call
};
