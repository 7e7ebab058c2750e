/// Asks all questions at once.
/// - Parameter done: called once, with the answers in the order of the questions.
package func gatherAnswers<Question, Answer>(
    to questions: [Question], _ ask: (Question, @escaping (Answer) -> Void) -> Void,
    done: @escaping ([Answer]) -> Void
) {
    let gathering = GatheredAnswers(count: questions.count, done)
    for (number, question) in questions.enumerated() { ask(question) { gathering.recordAnswer($0, number) } }
    if questions.isEmpty { gathering.finishIfEmpty() }
}

/// Starts work for all elements, and calls `done` when all of it has called back. On one lane.
package func forAll<Element>(
    _ elements: [Element], _ work: (Element, @escaping () -> Void) -> Void, then done: @escaping () -> Void
) {
    gatherAnswers(to: elements) { (element, answer: @escaping (Bool) -> Void) in
        work(element) { answer(true) }
    } done: { _ in
        done()
    }
}

/// Collects the answers to several questions. On the lane that asked.
package final class GatheredAnswers<Answer> {
    private var answers: [Answer?]
    private var missingCount: Int
    private let done: ([Answer]) -> Void

    package init(count: Int, _ done: @escaping ([Answer]) -> Void) {
        answers = Array(repeating: nil, count: count)
        missingCount = count
        self.done = done
    }

    package func recordAnswer(_ answer: Answer, _ number: Int) {
        answers[number] = answer
        missingCount -= 1
        finishIfEmpty()
    }

    /// Without questions there are no answers to wait for.
    package func finishIfEmpty() {
        if missingCount > 0 { return }
        missingCount = .max
        done(answers.compactMap { $0 })
    }
}
