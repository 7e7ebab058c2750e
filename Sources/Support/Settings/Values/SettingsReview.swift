internal import Base

/// The values, errors and warnings from a settings file and a command line, for a start or for `dmq server
/// --check`.
public struct SettingsReview: Sendable {
    /// The resulting settings, without the invalid values.
    public let values: SettingValues
    public let errors: [SettingError]
    public let warnings: [SettingWarning]

    /// Reads and validates the settings. The parameters are those of `SettingValues.starting`.
    public init(file: [UInt8]?, commandLine: [(key: String, value: String)] = []) {
        var errors: [SettingError] = []
        var fromFile = CheckedSettings()
        if let file {
            do {
                let reader = try SettingsFileReader(file)
                (fromFile, errors) = (reader.result, reader.errors)
            } catch {
                errors.append(.malformedFile(error))
            }
        }
        let fromCommandLine = SettingValues.check(commandLine, &errors)
        let values = SettingValues().replacing(.file, with: fromFile.values).values
            .replacing(.commandLine, with: fromCommandLine.values).values
        if errors.isEmpty { errors += values.conflicts() }
        self.values = values
        self.errors = errors
        warnings = fromFile.warnings + fromCommandLine.warnings
    }
}
