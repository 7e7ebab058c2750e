/// Why a load could not be run.
package enum LoadError: Error, CustomStringConvertible {
    /// A file or an option is wrong.
    case input(String)
    /// The cluster, or another load machine, cannot be used.
    case cluster(String)
    /// A signal came before anything was measured.
    case interrupted

    package var description: String {
        switch self {
        case .input(let reason), .cluster(let reason): reason
        case .interrupted: "interrupted before anything was measured"
        }
    }
}
