import Settings
import Testing

@Suite("Extreme numbers over HTTP")
struct ExtremeNumberTests {
    /// The numeric settings of HTTP, which the nodes of BrokerTests do not serve, each at one of its bounds.
    private func settings(atMaximum: Bool) -> [String] {
        SettingTable.brokerSettings.filter { $0.name.hasPrefix("dmq.http.") }.compactMap { setting in
            guard case .integers(let range, _) = setting.bounds else { return nil }
            let maximum = setting.type == .long ? range.upperBound : min(range.upperBound, Int64(Int32.max))
            return "\(setting.name)=\(atMaximum ? maximum : range.lowerBound)"
        }
    }

    @Test("No number in a parameter, a body, a record or a commit ends a broker with the greatest settings")
    func numbers() throws {
        let broker = try RESTBroker(settings(atMaximum: true) + ["offsets.topic.num.partitions=1"])
        try broker.check("numbers", script: "extreme_numbers.py")
        #expect(broker.stop() == 0)
    }

    @Test("A broker with the least settings answers")
    func leastSettings() throws {
        let broker = try RESTBroker(settings(atMaximum: false))
        try broker.check("live", script: "extreme_numbers.py")
        #expect(broker.stop() == 0)
    }
}
