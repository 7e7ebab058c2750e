// The part of the ABI of MIT's libgssapi_krb5.so.2 and libkrb5.so.3 that is used. They are loaded with the
// first use of Kerberos, so that other programs need neither them nor their headers.
#pragma once
#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

typedef struct dmq_krb5_context *dmq_krb5_context;
typedef struct dmq_krb5_cache *dmq_krb5_cache;
typedef struct dmq_krb5_keytab *dmq_krb5_keytab;
typedef struct dmq_krb5_profile *dmq_krb5_profile;
typedef struct dmq_gss_name *dmq_gss_name;
typedef struct dmq_gss_credential *dmq_gss_credential;
typedef struct dmq_gss_context *dmq_gss_context;

struct dmq_krb5_data { int32_t magic; unsigned length; char *bytes; };
struct dmq_krb5_key { int32_t magic, type; unsigned length; uint8_t *bytes; };
typedef struct dmq_krb5_name {
    int32_t magic;
    struct dmq_krb5_data realm, *components;
    int32_t component_count, type;
} *dmq_krb5_principal;
struct dmq_krb5_keytab_entry {
    int32_t magic;
    dmq_krb5_principal principal;
    int32_t timestamp;
    unsigned version;
    struct dmq_krb5_key key;
};
// krb5_creds. Times are seconds since the Unix epoch, which the library treats as unsigned.
struct dmq_krb5_ticket {
    int32_t magic;
    dmq_krb5_principal client, server;
    struct dmq_krb5_key key;
    uint32_t login_time, start_time, end_time, renewal_limit;
    unsigned is_user_to_user;
    int32_t flags;
    void *addresses;
    struct dmq_krb5_data ticket, second_ticket;
    void *authorization_data;
};
struct dmq_gss_buffer { size_t length; const void *bytes; };
struct dmq_gss_oid { uint32_t length; const void *bytes; };
struct dmq_gss_oids { size_t count; const struct dmq_gss_oid *oids; };
struct dmq_gss_option { const char *key, *value; };
struct dmq_gss_options { uint32_t count; const struct dmq_gss_option *options; };

enum {
    DMQ_KRB5_NT_SRV_HST = 3,
    DMQ_KRB5_GC_NO_STORE = 8,
    DMQ_GSS_C_INITIATE = 1,
    DMQ_GSS_C_ACCEPT = 2,
    DMQ_GSS_C_GSS_CODE = 1,
    DMQ_GSS_C_MECH_CODE = 2,
    DMQ_GSS_S_CONTINUE_NEEDED = 1,
    DMQ_GSS_C_ANON_FLAG = 64,
};

// The functions, each with its result and its parameters.
#define DMQ_KERBEROS_FUNCTIONS(F) \
    F(int32_t, krb5_init_context, dmq_krb5_context *) \
    F(void, krb5_free_context, dmq_krb5_context) \
    F(const char *, krb5_get_error_message, dmq_krb5_context, int32_t) \
    F(void, krb5_free_error_message, dmq_krb5_context, const char *) \
    F(void, krb5_free_string, dmq_krb5_context, char *) \
    F(int32_t, krb5_get_profile, dmq_krb5_context, dmq_krb5_profile *) \
    F(long, profile_get_boolean, dmq_krb5_profile, const char *, const char *, const char *, int, int *) \
    F(void, profile_release, dmq_krb5_profile) \
    F(int32_t, krb5_timeofday, dmq_krb5_context, uint32_t *) \
    F(int32_t, krb5_get_default_realm, dmq_krb5_context, char **) \
    F(int32_t, krb5_get_host_realm, dmq_krb5_context, const char *, char ***) \
    F(int32_t, krb5_free_host_realm, dmq_krb5_context, char **) \
    F(int32_t, krb5_expand_hostname, dmq_krb5_context, const char *, char **) \
    F(int32_t, krb5_parse_name, dmq_krb5_context, const char *, dmq_krb5_principal *) \
    F(int32_t, krb5_unparse_name, dmq_krb5_context, dmq_krb5_principal, char **) \
    F(int32_t, krb5_build_principal, dmq_krb5_context, dmq_krb5_principal *, unsigned, const char *, ...) \
    F(unsigned, krb5_principal_compare, dmq_krb5_context, dmq_krb5_principal, dmq_krb5_principal) \
    F(void, krb5_free_principal, dmq_krb5_context, dmq_krb5_principal) \
    F(int32_t, krb5_kt_default_name, dmq_krb5_context, char *, int) \
    F(int32_t, krb5_kt_resolve, dmq_krb5_context, const char *, dmq_krb5_keytab *) \
    F(int32_t, krb5_kt_close, dmq_krb5_context, dmq_krb5_keytab) \
    F(int32_t, krb5_kt_start_seq_get, dmq_krb5_context, dmq_krb5_keytab, void **) \
    F(int32_t, krb5_kt_next_entry, dmq_krb5_context, dmq_krb5_keytab, struct dmq_krb5_keytab_entry *, \
        void **) \
    F(int32_t, krb5_kt_end_seq_get, dmq_krb5_context, dmq_krb5_keytab, void **) \
    F(int32_t, krb5_kt_add_entry, dmq_krb5_context, dmq_krb5_keytab, struct dmq_krb5_keytab_entry *) \
    F(int32_t, krb5_free_keytab_entry_contents, dmq_krb5_context, struct dmq_krb5_keytab_entry *) \
    F(const char *, krb5_cc_default_name, dmq_krb5_context) \
    F(int32_t, krb5_cc_resolve, dmq_krb5_context, const char *, dmq_krb5_cache *) \
    F(int32_t, krb5_cc_cache_match, dmq_krb5_context, dmq_krb5_principal, dmq_krb5_cache *) \
    F(int32_t, krb5_cc_initialize, dmq_krb5_context, dmq_krb5_cache, dmq_krb5_principal) \
    F(int32_t, krb5_cc_get_principal, dmq_krb5_context, dmq_krb5_cache, dmq_krb5_principal *) \
    F(int32_t, krb5_cc_store_cred, dmq_krb5_context, dmq_krb5_cache, struct dmq_krb5_ticket *) \
    F(int32_t, krb5_cc_retrieve_cred, dmq_krb5_context, dmq_krb5_cache, int32_t, struct dmq_krb5_ticket *, \
        struct dmq_krb5_ticket *) \
    F(int32_t, krb5_cc_close, dmq_krb5_context, dmq_krb5_cache) \
    F(int32_t, krb5_cc_destroy, dmq_krb5_context, dmq_krb5_cache) \
    F(int32_t, krb5_get_init_creds_keytab, dmq_krb5_context, struct dmq_krb5_ticket *, dmq_krb5_principal, \
        dmq_krb5_keytab, int32_t, const char *, void *) \
    F(int32_t, krb5_get_renewed_creds, dmq_krb5_context, struct dmq_krb5_ticket *, dmq_krb5_principal, \
        dmq_krb5_cache, const char *) \
    F(int32_t, krb5_get_credentials, dmq_krb5_context, int32_t, dmq_krb5_cache, struct dmq_krb5_ticket *, \
        struct dmq_krb5_ticket **) \
    F(void, krb5_free_cred_contents, dmq_krb5_context, struct dmq_krb5_ticket *) \
    F(void, krb5_free_creds, dmq_krb5_context, struct dmq_krb5_ticket *) \
    F(uint32_t, gss_import_name, uint32_t *, struct dmq_gss_buffer *, const struct dmq_gss_oid *, \
        dmq_gss_name *) \
    F(uint32_t, gss_display_name, uint32_t *, dmq_gss_name, struct dmq_gss_buffer *, void *) \
    F(uint32_t, gss_release_name, uint32_t *, dmq_gss_name *) \
    F(uint32_t, gss_acquire_cred_from, uint32_t *, dmq_gss_name, uint32_t, const struct dmq_gss_oids *, \
        int, const struct dmq_gss_options *, dmq_gss_credential *, void *, void *) \
    F(uint32_t, gss_release_cred, uint32_t *, dmq_gss_credential *) \
    F(uint32_t, gss_init_sec_context, uint32_t *, dmq_gss_credential, dmq_gss_context *, dmq_gss_name, \
        const struct dmq_gss_oid *, uint32_t, uint32_t, void *, struct dmq_gss_buffer *, void *, \
        struct dmq_gss_buffer *, void *, void *) \
    F(uint32_t, gss_accept_sec_context, uint32_t *, dmq_gss_context *, dmq_gss_credential, \
        struct dmq_gss_buffer *, void *, dmq_gss_name *, void *, struct dmq_gss_buffer *, uint32_t *, \
        void *, void *) \
    F(uint32_t, gss_delete_sec_context, uint32_t *, dmq_gss_context *, void *) \
    F(uint32_t, gss_wrap, uint32_t *, dmq_gss_context, int, uint32_t, struct dmq_gss_buffer *, void *, \
        struct dmq_gss_buffer *) \
    F(uint32_t, gss_unwrap, uint32_t *, dmq_gss_context, struct dmq_gss_buffer *, struct dmq_gss_buffer *, \
        void *, void *) \
    F(uint32_t, gss_display_status, uint32_t *, uint32_t, int, void *, uint32_t *, struct dmq_gss_buffer *) \
    F(uint32_t, gss_release_buffer, uint32_t *, struct dmq_gss_buffer *) \
    F(int, memfd_create, const char *, unsigned)

#define DMQ_DECLARE(result, name, ...) result (*name)(__VA_ARGS__);
struct dmq_kerberos { DMQ_KERBEROS_FUNCTIONS(DMQ_DECLARE) };
#undef DMQ_DECLARE

// Weak, because each Swift file that inlines a caller gets a copy, and the linker must merge them. Swift
// emits a variable of a header only if it has an initializer.
__attribute__((weak)) struct dmq_kerberos dmq_kerberos_functions = {0};

static inline struct dmq_kerberos *dmq_kerberos(void) { return &dmq_kerberos_functions; }

// To be called once before anything else; 0 if the library is missing.
static inline int dmq_kerberos_begin(void) {
    // dlsym also searches the libraries that this one needs.
    void *library = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
#define DMQ_FIND(result, name, ...) && (*(void **)&dmq_kerberos()->name = dlsym(library, #name)) != NULL
    return library != NULL DMQ_KERBEROS_FUNCTIONS(DMQ_FIND);
#undef DMQ_FIND
}

// Makes SERVICE/INSTANCE@REALM. Swift cannot call a function with a variable number of arguments.
static inline int32_t dmq_krb5_make_principal(
    dmq_krb5_context context, const char *service, const char *instance, const char *realm,
    dmq_krb5_principal *result) {
    return dmq_kerberos()->krb5_build_principal(
        context, result, (unsigned)__builtin_strlen(realm), realm, service, instance, (char *)NULL);
}

// 1.2.840.113554.1.2.2 is the mechanism Kerberos 5. With a further 1, it is the type of its names.
#define DMQ_KRB5_OID "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"

// Acquires a credential for Kerberos 5 alone, so that a peer cannot choose SPNEGO or IAKERB. The second
// option is left out if its value is NULL.
static inline uint32_t dmq_gss_acquire(
    uint32_t *minor, int usage, const char *key, const char *value, const char *second_key,
    const char *second_value, dmq_gss_credential *result) {
    const struct dmq_gss_oid mechanism = {9, DMQ_KRB5_OID};
    const struct dmq_gss_oids mechanisms = {1, &mechanism};
    const struct dmq_gss_option list[] = {{key, value}, {second_key, second_value}};
    const struct dmq_gss_options options = {second_value == NULL ? 1 : 2, list};
    return dmq_kerberos()->gss_acquire_cred_from(
        minor, NULL, UINT32_MAX, &mechanisms, usage, &options, result, NULL, NULL);
}

// One step of the initiator, which asks for mutual authentication and integrity.
static inline uint32_t dmq_gss_initiate(
    uint32_t *minor, dmq_gss_credential credential, dmq_gss_context *context, const char *server,
    struct dmq_gss_buffer *input, struct dmq_gss_buffer *output) {
    const struct dmq_gss_oid mechanism = {9, DMQ_KRB5_OID}, name_type = {10, DMQ_KRB5_OID};
    // GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG
    const uint32_t flags = 2 | 8 | 32;
    struct dmq_gss_buffer text = {__builtin_strlen(server), server};
    dmq_gss_name name = NULL;
    uint32_t ignored, major = dmq_kerberos()->gss_import_name(minor, &text, &name_type, &name);
    if (major != 0) return major;
    major = dmq_kerberos()->gss_init_sec_context(
        minor, credential, context, name, &mechanism, flags, 0, NULL, input, NULL, output, NULL, NULL);
    dmq_kerberos()->gss_release_name(&ignored, &name);
    return major;
}
