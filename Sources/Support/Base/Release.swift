/// The release that this build belongs to. docs/reference/upgrades.md lists the earlier ones.
public enum Release {
    /// Printed by `--version`, and sent to brokers in ApiVersions requests (KIP-511).
    public static let version = "0.8.0"
}
