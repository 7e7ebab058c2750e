import TextFormats

/// What a step of `dmq-bench scale` has cost, or all steps together.
struct ScaleFigures {
    var seconds = 0.0
    var cpuSeconds = 0.0
    var memoryByteCount = 0.0
    var descriptorCount = 0.0
    var mappingCount = 0.0
    var bystanderSeconds = 0.0
    var turnSeconds = 0.0
    var longTurnCount = 0.0
    var electionCount = 0.0
    var shrinkCount = 0.0

    private struct Column {
        let title: String
        let value: any WritableKeyPath<ScaleFigures, Double> & Sendable
        var factor = 1.0
        var digits = 0
        /// Whether a total is the sum of its steps, and not their maximum.
        var isSummed = false
    }

    private static let columns: [Column] = [
        Column(title: "seconds", value: \.seconds, digits: 1, isSummed: true),
        Column(title: "CPU s", value: \.cpuSeconds, digits: 1, isSummed: true),
        Column(title: "MiB", value: \.memoryByteCount, factor: 1 / Double(1 << 20)),
        Column(title: "files", value: \.descriptorCount),
        Column(title: "mappings", value: \.mappingCount),
        Column(title: "bystander ms", value: \.bystanderSeconds, factor: 1000),
        Column(title: "turn ms", value: \.turnSeconds, factor: 1000),
        Column(title: "long turns", value: \.longTurnCount, isSummed: true),
        Column(title: "elections", value: \.electionCount, isSummed: true),
        Column(title: "ISR shrinks", value: \.shrinkCount, isSummed: true),
    ]

    static var heading: String { line("step") { $0.title } }

    /// The widths are fixed, so that each line can be printed when its step has ended.
    private static func line(_ name: String, _ cell: (Column) -> String) -> String {
        func padding(_ text: String, to width: Int) -> String {
            String(repeating: " ", count: max(width - text.count, 1))
        }
        return columns.reduce(name + padding(name, to: 10)) { line, column in
            line + padding(cell(column), to: max(column.title.count, 5) + 2) + cell(column)
        }
    }

    func line(_ name: String) -> String {
        Self.line(name) { DecimalText.format(self[keyPath: $0.value] * $0.factor, fractionDigits: $0.digits) }
    }

    mutating func add(_ other: ScaleFigures) {
        for column in Self.columns {
            let (own, added) = (self[keyPath: column.value], other[keyPath: column.value])
            self[keyPath: column.value] = column.isSummed ? own + added : max(own, added)
        }
    }

    func growth(since smaller: ScaleFigures) -> String {
        let cpu = DecimalText.format(cpuSeconds / smaller.cpuSeconds, fractionDigits: 1)
        let memory = DecimalText.format(memoryByteCount / smaller.memoryByteCount, fractionDigits: 1)
        return "\(cpu) times the CPU time, \(memory) times the memory"
    }
}
