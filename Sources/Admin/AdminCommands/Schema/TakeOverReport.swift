internal import AdminViews
internal import ClusterTools
internal import CommandLineKit
internal import Schemas
internal import TextFormats

/// What `dmq schema take-over` has found in the topic and at the other registry.
struct TakeOverReport {
    let review: RegistryReview
    private let findings: [RegistryFinding]
    private let comparedURL: String?

    init(_ review: RegistryReview, _ other: OtherRegistry?) throws {
        self.review = review
        comparedURL = other?.url
        let differences = try other.map { try RegistryComparison(review.state, asking: $0.get).differences() }
        findings = review.findings() + (differences ?? [])
    }

    func count(of kind: RegistryFinding.Kind) -> Int { findings.count { $0.kind == kind } }

    private var levelSource: String {
        review.levelRecord != nil ? "chosen" : review.storedLevel != nil ? "stored" : "default"
    }

    var lines: [String] {
        let state = review.state
        var lines = [
            "read \(counted(state.subjectCount, "subject")) with \(counted(review.versionCount, "version")) "
                + "and \(counted(state.schemaCount, "ID"))",
            "the \(levelSource) level \(review.level.rawValue) applies to subjects without their own",
        ]
        if review.levelRecord == nil, review.storedLevel == nil, comparedURL == nil {
            lines.append(
                "the other registry may have another level in its configuration: choose with --level")
        }
        lines += review.ownLevels.map { "subject \($0.subject) keeps the level \($0.level.rawValue)" }
        if review.mode != .readWrite {
            lines.append("the mode \(review.mode.rawValue) stays until: dmq schema config --mode READWRITE")
        }
        for finding in findings {
            let scope = finding.subject.map { "subject \($0)" } ?? "the registry"
            lines.append("\(finding.kind.rawValue): \(scope): \(finding.text)")
        }
        if let comparedURL, count(of: .different) == 0 {
            lines.append("\(comparedURL) has the same IDs, versions and levels")
        }
        return lines
    }

    func write(to json: inout JSONText) {
        json.field("subjects", review.state.subjectCount)
        json.field("versions", review.versionCount)
        json.field("ids", review.state.schemaCount)
        json.field("level", review.level.rawValue)
        json.field("levelSource", levelSource)
        json.object("subjectLevels") { json in
            for (subject, level) in review.ownLevels { json.field(subject, level.rawValue) }
        }
        json.field("mode", review.mode.rawValue)
        json.field("compared", comparedURL)
        json.objects("findings", findings) { finding, json in
            json.field("kind", finding.kind.rawValue)
            json.field("subject", finding.subject)
            json.field("text", finding.text)
        }
    }
}
