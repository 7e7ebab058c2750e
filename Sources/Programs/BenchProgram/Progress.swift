import CBaseline
import SystemIO

/// Says on a terminal how far the measurements are; silent elsewhere.
struct Progress {
    private static let width = 20
    private let isShown = StandardStream.error.isTerminal

    /// - Parameter done: from 0 to 1.
    func show(_ title: String, done: Double) {
        let filled = Int(done * Double(Self.width))
        let bar = String(repeating: "#", count: filled) + String(repeating: "-", count: Self.width - filled)
        if isShown { dmq_show("\r\u{1B}[K[\(bar)] \(title)") }
    }

    /// Removes the line.
    func end() {
        if isShown { dmq_show("\r\u{1B}[K") }
    }
}
