/// The words for a denied request, which brokers send and the client uses where a response has no message.
public func denialText(user: String, operation: String, resource: String) -> String {
    "\(user) lacks the permission \(operation) on \(resource)"
}
