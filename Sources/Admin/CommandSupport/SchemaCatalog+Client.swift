package import DMQClient
package import RecordForm
internal import SchemaFormat

extension SchemaCatalog {
    /// Learns the answer to a question.
    /// - Returns: why there is none.
    @discardableResult
    package func ask(_ question: RegistryQuestion, _ admin: Admin) async -> RecordFault? {
        do throws(ClientError) {
            let answer = try await admin.callRegistry(
                "GET", question.path, parameters: [FetchedSchema.parameter])
            return learn(question, status: answer.status, answer.json)
        } catch {
            let fault = RecordFault("\(error)", .unavailable)
            learn(question, fault)
            return fault
        }
    }

    /// Repeats `body` until all its questions are answered.
    package func answering(_ admin: Admin, _ body: () throws(RecordFault) -> Void) async throws(RecordFault) {
        while true {
            do throws(RecordFault) {
                return try body()
            } catch {
                guard let question = error.question else { throw error }
                await ask(question, admin)
            }
        }
    }
}
