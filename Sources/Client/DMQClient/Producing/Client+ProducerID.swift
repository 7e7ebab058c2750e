internal import KafkaProtocol
public import RecordFormat

extension Client {
    /// A new producer ID, with the epoch 0, for batches that a program numbers itself.
    public func newProducerID() async throws(ClientError) -> ProducerID {
        try await Admin(self).ask(
            InitProducerIDRequest.newProducer, to: .any, refusal: InitProducerIDRequest.refusal
        ) { response, _ in response.producerID }
    }
}

extension InitProducerIDRequest {
    /// Asks for the identity of a producer without transactions.
    static var newProducer: InitProducerIDRequest {
        InitProducerIDRequest(
            transactionalID: nil, transactionTimeoutMilliseconds: .max, producerID: .none,
            producerEpoch: .none)
    }

    static func refusal(_ response: InitProducerIDResponse, _ broker: String) -> ClientError? {
        response.errorCode == .none
            ? nil
            : .refused(
                broker: broker, api: .initProducerID, subject: "a producer", code: response.errorCode,
                message: nil)
    }
}
