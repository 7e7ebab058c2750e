public import ProtobufWire

extension ProtobufWriter {
    /// OpenTelemetry's `KeyValue` with a text.
    public mutating func write(_ field: Int, attribute key: String, _ value: String) {
        write(field) {
            $0.write(1, text: key)
            $0.write(2) { $0.write(1, text: value) }
        }
    }

    /// OpenTelemetry's `KeyValue` with an integer.
    public mutating func write(_ field: Int, attribute key: String, _ value: Int) {
        write(field) {
            $0.write(1, text: key)
            $0.write(2) { $0.write(3, integer: value) }
        }
    }
}
