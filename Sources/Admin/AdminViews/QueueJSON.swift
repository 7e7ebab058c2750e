public import KafkaProtocol
public import TextFormats

extension JSONText {
    /// Writes how many records of a queue are in each state. Without figures the fields are null.
    public mutating func recordCounts(_ figures: QueueFigures?) {
        field("waiting", figures?.waiting)
        field("inFlight", figures?.inFlight)
        field("delayed", figures?.delayed)
        field("dead", figures?.dead)
        field("archiving", figures?.archiving)
        field("blocked", figures?.blocked)
        field("expired", figures?.expired)
    }
}
