// OpenSSL, and what of it Swift cannot do. OSSL_PARAM, for one, keeps pointers to the names in it.
#pragma once
#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "old_pkcs12.h"

// Makes a public key and frees the builder; NULL if the parameters are none of a key.
static inline EVP_PKEY *dmq_make_key(const char *type, OSSL_PARAM_BLD *builder) {
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;
    if (parameters != NULL && context != NULL && EVP_PKEY_fromdata_init(context) == 1)
        if (EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) != 1) key = NULL;
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

// An RSA key; the highest byte of the numbers comes first.
static inline EVP_PKEY *dmq_make_rsa_key(
    const unsigned char *modulus, int modulus_count, const unsigned char *exponent, int exponent_count) {
    BIGNUM *n = BN_bin2bn(modulus, modulus_count, NULL);
    BIGNUM *e = BN_bin2bn(exponent, exponent_count, NULL);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    if (n != NULL && e != NULL && builder != NULL &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e))
        key = dmq_make_key("RSA", builder);
    else
        OSSL_PARAM_BLD_free(builder);
    BN_free(n);
    BN_free(e);
    return key;
}

// A key on an elliptic curve; the point is uncompressed (0x04, x, y).
static inline EVP_PKEY *dmq_make_curve_key(const char *curve, const unsigned char *point, size_t count) {
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    if (builder != NULL && OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, count))
        return dmq_make_key("EC", builder);
    OSSL_PARAM_BLD_free(builder);
    return NULL;
}

// Swift sees no macros with arguments and no variadic functions. What TLS needs of them stands here.

static inline void dmq_tls_set_versions(SSL_CTX *context, int lowest, int highest) {
    SSL_CTX_set_min_proto_version(context, lowest);
    SSL_CTX_set_max_proto_version(context, highest);
}

static inline void dmq_tls_set_modes(SSL_CTX *context, size_t read_byte_count) {
    SSL_CTX_set_options(
        context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE
            | SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
    // With kernel TLS, OpenSSL 3.0 repeats a blocked write from its old address, where the lane has the bytes
    // of another connection by then. The system's openssl.cnf may have turned it on.
    SSL_CTX_clear_options(context, SSL_OP_ENABLE_KTLS);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(
        context,
        SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, read_byte_count);
}

static inline int dmq_tls_add_chain_certificate(SSL_CTX *context, X509 *certificate) {
    return (int)SSL_CTX_add1_chain_cert(context, certificate);
}

static inline int dmq_tls_order_chain(SSL_CTX *context) {
    return SSL_CTX_build_cert_chain(
        context, SSL_BUILD_CHAIN_FLAG_CHECK | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR
            | SSL_BUILD_CHAIN_FLAG_CLEAR_ERROR);
}

// OpenSSL would otherwise look for the issuers in the truststore, and verify them, in every handshake.
static inline void dmq_tls_complete_chain(SSL_CTX *context) {
    int flags = SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR | SSL_BUILD_CHAIN_FLAG_CLEAR_ERROR;
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    if (chain == NULL && SSL_CTX_build_cert_chain(context, flags) > 0)
        SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    ERR_clear_error();
}

static inline const char *dmq_tls_group_name(SSL *session) {
    return SSL_group_to_name(session, (int)SSL_get_negotiated_group(session));
}

static inline int dmq_tls_set_server_name(SSL *session, const char *name) {
    return (int)SSL_set_tlsext_host_name(session, name);
}

static inline int dmq_tls_reason(unsigned long error) { return ERR_GET_REASON(error); }

static inline int dmq_tls_library(unsigned long error) { return ERR_GET_LIB(error); }

static inline int dmq_x509_count(const STACK_OF(X509) *stack) { return stack ? sk_X509_num(stack) : 0; }

static inline X509 *dmq_x509_at(const STACK_OF(X509) *stack, int index) {
    return sk_X509_value(stack, index);
}

static inline void dmq_x509_free_all(STACK_OF(X509) *stack) { sk_X509_pop_free(stack, X509_free); }

// Without a password OpenSSL would ask for one on the terminal.
static inline int dmq_take_password(char *room, int size, int writes, void *password) {
    (void)writes;
    if (!password) return -1;
    size_t length = strlen((const char *)password);
    if (length > (size_t)size) return -1;
    memcpy(room, password, length);
    return (int)length;
}

static inline EVP_PKEY *dmq_read_private_key(BIO *source, const char *password) {
    return PEM_read_bio_PrivateKey(source, NULL, dmq_take_password, (void *)password);
}

static inline X509 *dmq_read_certificate(BIO *source) {
    return PEM_read_bio_X509_AUX(source, NULL, dmq_take_password, NULL);
}

// The subject as RFC 2253 writes it, with characters beyond ASCII as they are.
static inline int dmq_x509_write_subject(BIO *target, X509 *certificate) {
    return X509_NAME_print_ex(
        target, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
}

static inline EVP_PKEY *dmq_new_key(void) { return EVP_EC_gen("P-256"); }

// Adds an extension whose value OpenSSL's configuration files would hold.
static inline int dmq_x509_extend(X509 *certificate, X509 *issuer, int kind, const char *value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    if (!extension) return 0;
    int is_added = X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

static inline int dmq_write_key(BIO *target, EVP_PKEY *key) {
    return PEM_write_bio_PKCS8PrivateKey(target, key, NULL, NULL, 0, NULL, NULL);
}

static inline long dmq_bio_text(BIO *memory, char **start) { return BIO_get_mem_data(memory, start); }

// The end of a certificate's validity in seconds since the Unix epoch; 0 if it is not a valid time.
static inline long dmq_x509_end_seconds(const X509 *certificate) {
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0, seconds = 0;
    if (epoch) ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(certificate));
    ASN1_TIME_free(epoch);
    return days * 86400L + seconds;
}

static inline X509 *dmq_decode_certificate(const unsigned char *bytes, long count) {
    return d2i_X509(NULL, &bytes, count);
}

static inline EVP_PKEY *dmq_decode_private_key(const unsigned char *bytes, long count) {
    return d2i_AutoPrivateKey(NULL, &bytes, count);
}
