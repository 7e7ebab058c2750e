internal import Foundation

extension Seeds {
    /// Runs a simulation with a planted bug until a seed fails in the expected way.
    /// - Parameters:
    ///   - symptom: a part of the expected failure's message.
    ///   - run: returns the failure of one seed, if any.
    /// - Returns: nil once the failure is found, or else a report with the first other failures.
    public static func miss(
        _ symptom: String, in seeds: some Sequence<UInt64>, _ run: (UInt64) throws -> String?
    ) rethrows -> String? {
        var others: [String] = []
        for seed in seeds {
            guard let failure = try run(seed) else { continue }
            if failure.contains(symptom) { return nil }
            others.append("seed \(seed): \(failure)")
        }
        return "no seed fails with \"\(symptom)\"; other failures: \(others.prefix(5))"
    }
}
