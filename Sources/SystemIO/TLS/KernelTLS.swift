internal import CLinux
internal import Glibc

/// Whether the kernel encrypts what is sent on a connection (kTLS), so that files go from the page cache to
/// the network without passing through the process.
public enum KernelTLS {
    /// Asked once: the kernel refuses a protocol that it does not know for another reason than a socket that
    /// is not connected.
    public static let isOffered: Bool = {
        let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        let number = socket(AF_INET, kind, 0)
        if number < 0 { return false }
        let owned = OwnedDescriptor(taking: number)
        let refusal = SystemCall.once {
            setsockopt(owned.rawValue, Int32(IPPROTO_TCP), upperLayerProtocol, "tls", 3)
        }
        return refusal == nil || refusal == Errno(rawValue: ENOTCONN)
    }()

    /// TCP_ULP of linux/tcp.h.
    private static let upperLayerProtocol: Int32 = 31
}
