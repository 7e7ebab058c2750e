// PKCS#12 stores whose certificates are encrypted with RC2, as OpenSSL 1 and older JDKs write them.
//
// OpenSSL 3 parses them only with its legacy provider: a file that systems may lack, and that would offer its
// weak ciphers to the whole process. libcrypto itself still has RC2, in deprecated functions.
#pragma once
#include <openssl/pkcs12.h>
#include <openssl/rc2.h>

#if defined(OPENSSL_NO_RC2) || defined(OPENSSL_NO_DEPRECATED_3_0)

static inline int dmq_pkcs12_decrypt_rc2(PKCS12 *store, const char *password) { return 0; }

#else

// Derives a key or an initialization vector from a password (RFC 7292, appendix B).
static inline int dmq_pkcs12_derive(
    const char *password, const PBEPARAM *parameters, int purpose, int count, unsigned char *result) {
    long iterations = ASN1_INTEGER_get(parameters->iter);
    // The limit of Java.
    if (iterations < 1 || iterations > 5000000) return 0;
    return PKCS12_key_gen_utf8(
        password, -1, (unsigned char *)ASN1_STRING_get0_data(parameters->salt),
        ASN1_STRING_length(parameters->salt), purpose, (int)iterations, count, result, EVP_sha1());
}

// An unencrypted copy of one part of a store; NULL if it is not encrypted with RC2, or is damaged.
static inline PKCS7 *dmq_pkcs12_plain_part(const PKCS7 *part, const char *password) {
    if (!PKCS7_type_is_encrypted(part) || !part->d.encrypted) return NULL;
    const PKCS7_ENC_CONTENT *content = part->d.encrypted->enc_data;
    int algorithm = OBJ_obj2nid(content->algorithm->algorithm);
    int key_count = algorithm == NID_pbe_WithSHA1And40BitRC2_CBC ? 5
        : algorithm == NID_pbe_WithSHA1And128BitRC2_CBC ? 16 : 0;
    int count = content->enc_data ? ASN1_STRING_length(content->enc_data) : 0;
    if (key_count == 0 || count == 0 || count % RC2_BLOCK != 0) return NULL;

    PBEPARAM *parameters = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), content->algorithm->parameter);
    unsigned char key[16], vector[RC2_BLOCK], *plain = OPENSSL_malloc(count);
    PKCS7 *result = NULL;
    if (parameters && plain && dmq_pkcs12_derive(password, parameters, PKCS12_KEY_ID, key_count, key) &&
        dmq_pkcs12_derive(password, parameters, PKCS12_IV_ID, RC2_BLOCK, vector)) {
        RC2_KEY schedule;
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wdeprecated-declarations"
        RC2_set_key(&schedule, key_count, key, key_count * 8);
        RC2_cbc_encrypt(
            ASN1_STRING_get0_data(content->enc_data), plain, count, &schedule, vector, RC2_DECRYPT);
#pragma clang diagnostic pop
        // The encoding has its own length, so the padding after it is not read.
        const unsigned char *start = plain;
        STACK_OF(PKCS12_SAFEBAG) *bags =
            (void *)ASN1_item_d2i(NULL, &start, count, ASN1_ITEM_rptr(PKCS12_SAFEBAGS));
        if (bags) result = PKCS12_pack_p7data(bags);
        sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    }
    OPENSSL_clear_free(plain, count);
    PBEPARAM_free(parameters);
    return result;
}

// Decrypts the RC2 parts of a store in memory, for PKCS12_parse. Returns 0 if there are none, or if the
// store's MAC does not match the password.
static inline int dmq_pkcs12_decrypt_rc2(PKCS12 *store, const char *password) {
    // Programs encode an empty password in two ways.
    if (*password == 0 && PKCS12_verify_mac(store, NULL, 0)) password = NULL;
    if (!PKCS12_verify_mac(store, password, -1)) return 0;
    STACK_OF(PKCS7) *parts = PKCS12_unpack_authsafes(store);
    int is_changed = 0;
    for (int index = 0; index < sk_PKCS7_num(parts); index++) {
        PKCS7 *part = sk_PKCS7_value(parts, index), *plain = dmq_pkcs12_plain_part(part, password);
        if (!plain) continue;
        (void)sk_PKCS7_set(parts, index, plain);
        PKCS7_free(part);
        is_changed = 1;
    }
    is_changed = is_changed && PKCS12_pack_authsafes(store, parts) &&
        PKCS12_set_mac(store, password, -1, NULL, 0, 1, NULL);
    sk_PKCS7_pop_free(parts, PKCS7_free);
    return is_changed;
}

#endif
