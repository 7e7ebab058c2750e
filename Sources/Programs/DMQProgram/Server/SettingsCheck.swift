import Base
import Broker
internal import CommandSupport
import Settings

/// `dmq server --check`: everything that is wrong or without effect in the settings, without a start.
enum SettingsCheck {
    /// - Parameter path: of the settings file, if an option names one.
    /// - Returns: the exit status, 1 where something is most likely a mistake.
    static func run(_ settings: ServerSettings, at path: String?) throws -> Int32 {
        let review = settings.review()
        var errors = settings.allErrors(review)
        var mistakes = review.warnings.filter(\.isMistake).map(\.description)
        var notes: [String] = []
        var listensLocally = false
        if errors.isEmpty {
            do throws(SettingErrors) {
                let configuration = try settings.plan(review.values)
                notes = settings.directoryWarnings(configuration)
                notes += [configuration.metadataLogExposure].compactMap { $0 }
                mistakes += configuration.security.mistakes
                if settings.hasPortWithoutHost || !review.values.isSet(BrokerSettings.listeners) {
                    listensLocally = configuration.listeners.contains { $0.bind.host == "127.0.0.1" }
                }
                if ServiceSandbox.confines(settingsAt: path) {
                    mistakes += configuration.storagePaths.compactMap(ServiceSandbox.obstacle)
                }
                if settings.history.hasRun {
                    mistakes += configuration.unmetSafeguards
                } else {
                    errors = configuration.unmetSafeguards.map { .conflict($0) }
                }
            } catch {
                errors = error.errors
            }
        }
        let ignored = review.warnings.filter { !$0.isMistake }
        let output = Output()
        if let path = settings.mountedPath { try output.line("mounted file: \(path)") }
        for error in errors { try output.line("error: \(error)") }
        for warning in mistakes { try output.line("mistake: \(warning)") }
        for variable in settings.environment.taken {
            try output.line("environment: \(variable.key)=\(variable.shownValue) from \(variable.name)")
        }
        for note in settings.notes + settings.environment.warnings + notes {
            try output.line("note: \(note)")
        }
        for warning in ignored { try output.line("note: \(warning)") }
        if settings.history.mayHaveRun {
            for sentence in ChangedDefaults(review.values, listensLocally: listensLocally).sentences {
                try output.line("changed in \(ChangedDefaults.release): \(sentence)")
            }
        }
        let isValid = errors.isEmpty && mistakes.isEmpty
        try output.line(
            isValid
                ? "the settings are valid"
                : "\(count(errors.count, "error")), \(count(mistakes.count, "mistake")); a broker "
                    + (errors.isEmpty ? "starts all the same" : "does not start"))
        try output.flush()
        return isValid ? 0 : 1
    }

    private static func count(_ number: Int, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }
}
