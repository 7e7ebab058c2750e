internal import Base
internal import COpenSSL
internal import Glibc

/// Why a connection with TLS failed.
public struct TLSFailure: Error, Hashable, Sendable, CustomStringConvertible {
    public let reason: String
    /// The certificate of the peer, or the own one, was not accepted, or the peer speaks no TLS: another
    /// attempt would fail as well.
    public let isLasting: Bool

    public init(reason: String, isLasting: Bool) {
        self.reason = reason
        self.isLasting = isLasting
    }

    public var description: String { reason }
}

/// How far a handshake is.
public enum TLSProgress: Sendable, Equatable {
    case done
    case needsReadable
    case needsWritable
    case failed(TLSFailure)
}

/// TLS on one socket that does not block. Belongs to the thread that has the connection.
public final class TLSSession: @unchecked Sendable {
    // @unchecked: the lane that owns the connection calls, one thread at a time.

    private let handle: OpaquePointer
    private let context: TLSContext
    /// Its descriptor is OpenSSL's.
    private let socket: Socket
    /// Of the server, as the client was told it; nil on the listening side.
    private let hostName: String?
    private var isEstablished = false
    /// Why the session cannot be used any more.
    public private(set) var failure: TLSFailure?

    /// - Parameters:
    ///   - hostName: the name or address of the server that its certificate has to have; nil on the listening
    ///     side.
    public init(_ context: TLSContext, on socket: Socket, hostName: String? = nil) {
        guard let handle = SSL_new(context.handle) else { invariantFailed("no memory for a TLS session") }
        self.handle = handle
        self.context = context
        self.socket = socket
        self.hostName = hostName
        SSL_set_fd(handle, socket.descriptor)
        if context.isServer {
            SSL_set_accept_state(handle)
        } else {
            SSL_set_connect_state(handle)
            if let hostName { expect(hostName) }
        }
    }

    deinit { SSL_free(handle) }

    private func expect(_ hostName: String) {
        let isAddress = HostAddress(hostName) != nil
        // Addresses are not sent as server names (RFC 6066).
        if !isAddress { _ = dmq_tls_set_server_name(handle, hostName) }
        guard context.configuration.verifiesServer, context.configuration.verifiesHostName else { return }
        let parameters = SSL_get0_param(handle)
        let isSet =
            isAddress
            ? X509_VERIFY_PARAM_set1_ip_asc(parameters, hostName)
            : X509_VERIFY_PARAM_set1_host(parameters, hostName, hostName.utf8.count)
        if isSet != 1 { failure = TLSFailure(reason: "\(hostName) is no host name", isLasting: true) }
    }

    /// Whether this is the listening side.
    public var isServer: Bool { context.isServer }

    // MARK: Handshake

    /// Goes on with the handshake as far as the socket allows.
    public func proceed() -> TLSProgress {
        if let failure { return .failed(failure) }
        ERR_clear_error()
        errno = 0
        let answer = SSL_do_handshake(handle)
        if answer == 1 {
            isEstablished = true
            return .done
        }
        switch SSL_get_error(handle, answer) {
        case SSL_ERROR_WANT_READ: return .needsReadable
        case SSL_ERROR_WANT_WRITE: return .needsWritable
        case let code: return .failed(noteFailure(code))
        }
    }

    /// The version and the cipher suite, as in `TLSv1.3 TLS_AES_256_GCM_SHA384`.
    public var summary: String {
        let version = SSL_get_version(handle).map { String(cString: $0) } ?? ""
        let cipher = SSL_CIPHER_get_name(SSL_get_current_cipher(handle)).map { String(cString: $0) } ?? ""
        return "\(version) \(cipher)"
    }

    /// The group of the key exchange, as in `x25519`. It decides most of a handshake's cost.
    public var groupName: String? {
        isEstablished ? dmq_tls_group_name(handle).map { String(cString: $0) } : nil
    }

    /// The subject of the peer's certificate, which was verified; nil if it has shown none.
    public var peerSubject: CertificateSubject? {
        guard isEstablished, SSL_get_verify_mode(handle) & SSL_VERIFY_PEER != 0,
            let certificate = SSL_get1_peer_certificate(handle)
        else { return nil }
        defer { X509_free(certificate) }
        return CertificateSubject(of: certificate)
    }

    // MARK: Receiving

    /// Looks at the first four bytes without taking them.
    /// - Returns: the outcome, and the bytes, the first in the highest byte.
    public func peekFour() -> (TransferOutcome, UInt32) {
        var bytes: UInt32 = 0
        var count = 0
        ERR_clear_error()
        let answer = SSL_peek_ex(handle, &bytes, 4, &count)
        return (outcome(answer, count), UInt32(bigEndian: bytes))
    }

    /// Decrypts what has come into one place after the other.
    /// - Returns: the number of bytes, or the end (0) or an error as system calls have them, and whether the
    ///   socket has no more.
    func receive(
        _ own: BufferSlice?, _ shared: (buffer: IOBuffer, position: Int)?, _ room: Int
    ) -> (answer: Int, isDrained: Bool) {
        var received = 0
        if let own {
            let start = own.buffer.base + own.range.lowerBound
            let (answer, isDrained) = receive(into: start, own.byteCount)
            if answer <= 0 || answer < own.byteCount || shared == nil { return (answer, isDrained) }
            received = answer
        }
        guard let shared else { return (received, false) }
        let (answer, isDrained) = receive(into: shared.buffer.base + shared.position, room)
        if answer > 0 { return (received + answer, isDrained) }
        // What ended the session shows again with the next call.
        return received > 0 ? (received, isDrained) : (answer, isDrained)
    }

    private func receive(into start: UnsafeMutableRawPointer, _ limit: Int) -> (Int, isDrained: Bool) {
        var received = 0
        ERR_clear_error()
        while received < limit {
            var count = 0
            let answer = SSL_read_ex(handle, start + received, limit - received, &count)
            switch outcome(answer, count) {
            case .moved(let count): received += count
            case .wouldBlock: return received > 0 ? (received, true) : (-Int(EAGAIN), true)
            case .ended: return (received, false)
            case .failed(let error): return received > 0 ? (received, false) : (-Int(error.rawValue), false)
            }
        }
        return (received, false)
    }

    // MARK: Sending

    /// Encrypts and sends bytes as far as the socket takes them. After `wouldBlock` the next call must begin
    /// with the same bytes and have at least as many.
    public func send(_ slice: BufferSlice) -> TransferOutcome {
        let start = slice.buffer.base + slice.range.lowerBound
        var sent = 0
        ERR_clear_error()
        while sent < slice.byteCount {
            var count = 0
            let answer = SSL_write_ex(handle, start + sent, slice.byteCount - sent, &count)
            switch outcome(answer, count) {
            case .moved(let count): sent += count
            case let other: return sent > 0 ? .moved(sent) : other
            }
        }
        return .moved(sent)
    }

    /// Tells the peer that nothing more comes. Does not wait.
    public func finishSending() {
        if !isEstablished || failure != nil { return }
        ERR_clear_error()
        _ = SSL_shutdown(handle)
        ERR_clear_error()
    }

    // MARK: Errors

    private func outcome(_ answer: Int32, _ count: Int) -> TransferOutcome {
        if answer == 1 { return .moved(count) }
        switch SSL_get_error(handle, answer) {
        // The other direction has to move first, which happens only for messages of TLS itself.
        case SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE: return .wouldBlock
        case SSL_ERROR_ZERO_RETURN: return .ended
        case let code:
            let isReset = code == SSL_ERROR_SYSCALL && errno != 0
            let error = Errno(rawValue: isReset ? errno : EPROTO)
            if !isReset { _ = noteFailure(code) }
            ERR_clear_error()
            return .failed(error)
        }
    }

    private func noteFailure(_ code: Int32) -> TLSFailure {
        let systemError = errno
        let found: TLSFailure
        if let error = TLSErrors.takeAll() {
            found = explain(error)
        } else if code == SSL_ERROR_SYSCALL && systemError != 0 {
            found = TLSFailure(reason: "\(Errno(rawValue: systemError))", isLasting: false)
        } else {
            found = TLSFailure(reason: "the peer ended the connection during the handshake", isLasting: false)
        }
        failure = found
        return found
    }

    private func explain(_ error: TLSErrors) -> TLSFailure {
        if error.library == ERR_LIB_SSL, error.reason == SSL_R_CERTIFICATE_VERIFY_FAILED {
            return TLSFailure(reason: verificationFailure, isLasting: true)
        }
        let words = TLSExplanations.words(for: error, isServer: context.isServer)
        return TLSFailure(reason: words ?? error.text, isLasting: words != nil)
    }

    /// Why the peer's certificate is not valid.
    private var verificationFailure: String {
        let code = SSL_get_verify_result(handle)
        let peer = context.isServer ? "client" : "server"
        switch Int32(truncatingIfNeeded: code) {
        case X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH:
            return "the server's certificate is not for \(hostName ?? "this host")"
        case X509_V_ERR_CERT_HAS_EXPIRED: return "the \(peer)'s certificate has expired"
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
            X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            return "the \(peer)'s certificate is not from a CA in the truststore"
        default:
            let text = X509_verify_cert_error_string(code).map { String(cString: $0) } ?? "error \(code)"
            return "the \(peer)'s certificate is not valid: \(text)"
        }
    }
}
