public import DMQClient

extension Admin {
    /// Calls that end together after the client's time-out, counted from now.
    public init(sharingTimeoutOf client: Client) {
        self = Admin(client).within(milliseconds: client.configuration.apiMilliseconds)
    }
}
