// libcurl, and what of it Swift cannot call: the functions with arguments of any type.
//
// It is loaded with the first request. Two dozen other libraries come with it, for which every start of a
// program would wait.
#pragma once
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

// The part of the ABI of libcurl.so.4 that is used, so that programs with the client build without its
// headers.
typedef void CURL;
typedef enum {
    CURLE_OK = 0,
    CURLE_UNSUPPORTED_PROTOCOL = 1,
    CURLE_URL_MALFORMAT = 3,
    CURLE_OUT_OF_MEMORY = 27,
    CURLE_PEER_FAILED_VERIFICATION = 60,
    CURLE_SSL_CACERT_BADFILE = 77,
} CURLcode;
struct curl_slist;
enum {
    CURL_GLOBAL_DEFAULT = 3,
    CURL_READFUNC_ABORT = 0x10000000,
    CURLOPT_NOPROGRESS = 43,
    CURLOPT_UPLOAD = 46,
    CURLOPT_BUFFERSIZE = 98,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_CONNECTTIMEOUT_MS = 156,
    CURLOPT_UPLOAD_BUFFERSIZE = 280,
    CURLOPT_WRITEDATA = 10001,
    CURLOPT_URL = 10002,
    CURLOPT_PROXY = 10004,
    CURLOPT_READDATA = 10009,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_HEADERDATA = 10029,
    CURLOPT_CUSTOMREQUEST = 10036,
    CURLOPT_XFERINFODATA = 10057,
    CURLOPT_SSLCERT = 10025,
    CURLOPT_CAINFO = 10065,
    CURLOPT_SSLKEY = 10087,
    CURLOPT_CAPATH = 10097,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_READFUNCTION = 20012,
    CURLOPT_HEADERFUNCTION = 20079,
    CURLOPT_SOCKOPTFUNCTION = 20148,
    CURLOPT_XFERINFOFUNCTION = 20219,
    CURLOPT_INFILESIZE_LARGE = 30115,
    CURLINFO_RESPONSE_CODE = 0x200002,
};

struct dmq_curl {
    CURLcode (*prepare)(long flags);
    CURL *(*make)(void);
    CURLcode (*set)(CURL *handle, int option, ...);
    CURLcode (*perform)(CURL *handle);
    CURLcode (*get)(CURL *handle, int item, ...);
    void (*reset)(CURL *handle);
    void (*end)(CURL *handle);
    const char *(*text)(CURLcode code);
    struct curl_slist *(*add)(struct curl_slist *list, const char *line);
    void (*forget)(struct curl_slist *list);
    // The system's authorities, for the libcurl of dmq's archive; NULL: libcurl knows where they are.
    char *authorities;
};

// Weak, because each Swift file that inlines a caller gets a copy, and the linker must merge them. Swift
// emits a variable of a header only if it has an initializer.
__attribute__((weak)) struct dmq_curl dmq_curl_functions = {0};

static inline struct dmq_curl *dmq_curl(void) { return &dmq_curl_functions; }

// The libcurl of dmq's archive is Debian's, and other systems have their authorities in other places. It is
// recognized by the file of authorities beside it, which is for systems that have none.
static inline void dmq_web_find_authorities(void *library) {
    // dlinfo and RTLD_DI_ORIGIN are declared only with _GNU_SOURCE. The call writes up to PATH_MAX bytes.
    int (*describe)(void *, int, void *);
    *(void **)&describe = dlsym(library, "dlinfo");
    const int origin = 6;
    char path[4096 + 32];
    if (describe == NULL || describe(library, origin, path) != 0 ||
        access(strcat(path, "/dmq-authorities.pem"), R_OK) != 0) {
        return;
    }
    // Debian, Red Hat, SUSE.
    const char *usual[] = {
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"};
    for (size_t index = 0; index < sizeof usual / sizeof *usual; index++) {
        if (access(usual[index], R_OK) != 0) continue;
        strcpy(path, usual[index]);
        break;
    }
    dmq_curl()->authorities = strdup(path);
}

// To be called once before anything else; 0 if there is no libcurl.
static inline int dmq_web_begin(void) {
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) return 0;
    dmq_web_find_authorities(library);
#define DMQ_FIND(member, name) (*(void **)&dmq_curl()->member = dlsym(library, name)) != NULL
    return DMQ_FIND(prepare, "curl_global_init") && DMQ_FIND(make, "curl_easy_init") &&
        DMQ_FIND(set, "curl_easy_setopt") && DMQ_FIND(perform, "curl_easy_perform") &&
        DMQ_FIND(get, "curl_easy_getinfo") && DMQ_FIND(end, "curl_easy_cleanup") &&
        DMQ_FIND(text, "curl_easy_strerror") && DMQ_FIND(add, "curl_slist_append") &&
        DMQ_FIND(forget, "curl_slist_free_all") && DMQ_FIND(reset, "curl_easy_reset") &&
        dmq_curl()->prepare(CURL_GLOBAL_DEFAULT) == CURLE_OK;
#undef DMQ_FIND
}

static inline const char *dmq_web_error(CURLcode code) { return dmq_curl()->text(code); }

static inline int dmq_web_is_permanent(CURLcode code) {
    return code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_URL_MALFORMAT ||
        code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
}

static inline void *dmq_web_open(void) { return dmq_curl()->make(); }

static inline void dmq_web_close(void *handle) { dmq_curl()->end(handle); }

// Keeps the kernel from taking megabytes of an upload at once, which would then seem to stand still while
// they are sent. Bytes that are on their way do not count, so a distant server stays fast.
static inline int dmq_web_limit_unsent(void *context, int descriptor, int purpose) {
    extern int setsockopt(int, int, int, const void *, socklen_t);
    // IPPROTO_TCP and TCP_NOTSENT_LOWAT.
    const int tcp = 6, unsent_limit = 25, byte_count = 64 << 10;
    setsockopt(descriptor, tcp, unsent_limit, &byte_count, sizeof byte_count);
    return 0;
}

// The callbacks and limits of a request, and its result.
struct dmq_web_transfer {
    void *context;
    size_t (*send)(void *room, size_t size, size_t count, void *context);
    size_t (*receive_header)(const void *bytes, size_t size, size_t count, void *context);
    size_t (*receive_body)(const void *bytes, size_t size, size_t count, void *context);
    int (*must_end)(void *context, long long, long long, long long, long long);
    long long upload_count;  // of the bytes that `send` has for a PUT; -1 for other requests
    long connect_milliseconds;
    long total_milliseconds;
    int uses_proxy;
    long status;
    long long retry_seconds;  // of a Retry-After header; 0 without one
};

// Makes the next request show a certificate. Both are PEM files, and may be the same.
static inline CURLcode dmq_web_identify(void *handle, const char *certificate, const char *key) {
    CURLcode code = dmq_curl()->set(handle, CURLOPT_SSLCERT, certificate);
    return code == CURLE_OK ? dmq_curl()->set(handle, CURLOPT_SSLKEY, key) : code;
}

// Asks a server and waits for the answer. Without a `method` it uses GET, or POST if there is content.
// `lines` are headers, each with a zero behind it, and an empty one at the end. `authorities` is a
// file with the certificates that are trusted instead of the system's, or NULL. If `authorities_pem` is not
// NULL, it stands for the content of that file.
// Redirections are answers like others: credentials go nowhere else.
static inline CURLcode dmq_web_ask(
    void *handle, const char *method, const char *url, const char *lines, const void *content,
    long content_count, const char *authorities, const char *authorities_pem,
    struct dmq_web_transfer *transfer) {
    // CURLOPT_POSTFIELDSIZE, CURLOPT_PROTOCOLS and CURLINFO_RETRY_AFTER.
    const int content_size = 60, protocols = 181, retry_after = 0x600039;
    // CURLPROTO_HTTP | CURLPROTO_HTTPS
    const long http_and_https = 3;
    // Fewer system calls for large objects. Older versions keep their own sizes.
    dmq_curl()->set(handle, CURLOPT_BUFFERSIZE, 256L << 10);
    dmq_curl()->set(handle, CURLOPT_UPLOAD_BUFFERSIZE, 256L << 10);
    // Large content is sent without waiting for "100 Continue".
    struct curl_slist *headers = dmq_curl()->add(NULL, "Expect:");
    for (; headers != NULL && *lines != 0; lines += strlen(lines) + 1) {
        struct curl_slist *longer = dmq_curl()->add(headers, lines);
        if (longer == NULL) dmq_curl()->forget(headers);
        headers = longer;
    }
    CURLcode code = headers == NULL ? CURLE_OUT_OF_MEMORY : CURLE_OK;
#define DMQ_SET(option, value) if (code == CURLE_OK) code = dmq_curl()->set(handle, option, value)
    DMQ_SET(CURLOPT_URL, url);
    // CURLOPT_PROTOCOLS_STR needs libcurl 7.85. Later versions still accept its predecessor.
    DMQ_SET(protocols, http_and_https);
    DMQ_SET(CURLOPT_HTTPHEADER, headers);
    DMQ_SET(CURLOPT_USERAGENT, "dmq");
    DMQ_SET(CURLOPT_NOSIGNAL, 1L);
    DMQ_SET(CURLOPT_SOCKOPTFUNCTION, dmq_web_limit_unsent);
    DMQ_SET(CURLOPT_CONNECTTIMEOUT_MS, transfer->connect_milliseconds);
    DMQ_SET(CURLOPT_TIMEOUT_MS, transfer->total_milliseconds);
    DMQ_SET(CURLOPT_HEADERFUNCTION, transfer->receive_header);
    DMQ_SET(CURLOPT_HEADERDATA, transfer->context);
    DMQ_SET(CURLOPT_WRITEFUNCTION, transfer->receive_body);
    DMQ_SET(CURLOPT_WRITEDATA, transfer->context);
    DMQ_SET(CURLOPT_XFERINFOFUNCTION, transfer->must_end);
    DMQ_SET(CURLOPT_XFERINFODATA, transfer->context);
    DMQ_SET(CURLOPT_NOPROGRESS, 0L);
    if (transfer->upload_count >= 0) {
        DMQ_SET(CURLOPT_UPLOAD, 1L);
        DMQ_SET(CURLOPT_INFILESIZE_LARGE, transfer->upload_count);
        DMQ_SET(CURLOPT_READFUNCTION, transfer->send);
        DMQ_SET(CURLOPT_READDATA, transfer->context);
    }
    if (method != NULL) DMQ_SET(CURLOPT_CUSTOMREQUEST, method);
    if (!transfer->uses_proxy) DMQ_SET(CURLOPT_PROXY, "");
    if (content != NULL) DMQ_SET(content_size, content_count);
    if (content != NULL) DMQ_SET(CURLOPT_POSTFIELDS, content);
    if (dmq_curl()->authorities != NULL) DMQ_SET(CURLOPT_CAINFO, dmq_curl()->authorities);
    if (authorities != NULL) DMQ_SET(CURLOPT_CAINFO, authorities);
    if (authorities_pem != NULL) {
        // CURLOPT_CAINFO_BLOB of libcurl 7.77, with a curl_blob that has the flag CURL_BLOB_COPY.
        const int authorities_blob = 40309;
        struct { const void *data; size_t count; unsigned flags; } blob = {
            authorities_pem, strlen(authorities_pem), 1};
        DMQ_SET(authorities_blob, &blob);
    }
#undef DMQ_SET
    // libcurl would trust the system's directory besides. Builds without such directories refuse the option.
    if (authorities != NULL) dmq_curl()->set(handle, CURLOPT_CAPATH, (const char *)NULL);
    if (code == CURLE_OK) code = dmq_curl()->perform(handle);
    if (code == CURLE_OK) code = dmq_curl()->get(handle, CURLINFO_RESPONSE_CODE, &transfer->status);
    // Before libcurl 7.66 this fails, and the answer has no Retry-After.
    if (code == CURLE_OK) dmq_curl()->get(handle, retry_after, &transfer->retry_seconds);
    // Forgets the options, and keeps the connections.
    dmq_curl()->reset(handle);
    dmq_curl()->forget(headers);
    return code;
}
