internal import COpenSSL

/// The errors that OpenSSL has noted for the calling thread.
struct TLSErrors {
    /// Of the first one, which is the cause of the others.
    let library: Int32
    let reason: Int32
    let text: String
    /// All of them.
    private let noted: [(library: Int32, reason: Int32, text: String)]

    /// Takes what is noted; nil if nothing is.
    static func takeAll() -> TLSErrors? {
        var noted: [(library: Int32, reason: Int32, text: String)] = []
        while true {
            let code = ERR_get_error()
            if code == 0 { break }
            let text = ERR_reason_error_string(code).map { String(cString: $0) } ?? "OpenSSL error \(code)"
            noted.append((dmq_tls_library(code), dmq_tls_reason(code), text))
        }
        return noted.first.map {
            TLSErrors(library: $0.library, reason: $0.reason, text: $0.text, noted: noted)
        }
    }

    /// No further PEM part.
    var isMissingStart: Bool {
        noted.contains { $0.library == ERR_LIB_PEM && $0.reason == PEM_R_NO_START_LINE }
    }

    /// Something cannot be decrypted.
    var isPassword: Bool {
        noted.contains {
            $0.library == ERR_LIB_PEM && $0.reason == PEM_R_BAD_PASSWORD_READ
                || $0.library == ERR_LIB_PKCS12 && $0.reason == PKCS12_R_MAC_VERIFY_FAILURE
                || $0.text.contains("bad decrypt") || $0.text.contains("password")
        }
    }

    /// An algorithm that OpenSSL 3 has only in its provider for old ones.
    var isUnsupported: Bool {
        noted.contains { $0.library == ERR_LIB_EVP && $0.text.contains("unsupported") }
    }
}
