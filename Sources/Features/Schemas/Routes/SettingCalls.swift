internal import Base
internal import TextFormats

/// The routes below `/config` and `/mode`, for one subject or for all.
enum SettingCalls {
    static func configuration(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let subject = try scope(view)
        if let subject, view.state.ownConfiguration(of: subject) == nil, !view.call.flag("defaultToGlobal") {
            throw RegistryError(.noOwnLevel, "Subject '\(subject)' has no compatibility level of its own.")
        }
        return .object(view.state.configuration(of: subject).write)
    }

    static func configure(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let (subject, request) = (try scope(view), try view.call.fields())
        if request.isEmpty {
            throw RegistryError(.invalidLevel, "The request names no setting, such as compatibility.")
        }
        let updated = try (view.state.ownConfiguration(of: subject) ?? SubjectConfiguration(OrderedFields()))
            .updated(by: request)
        // The writer checks no permissions, so an alias must not lead a waiting call to a foreign subject.
        if request["alias"] != nil, let alias = updated.alias {
            try view.access.require(.alterConfigurations, alias)
        }
        try view.checkMode(of: subject)
        let echo = RegistryResponse(body: Array(OrderedJSON.object(request).printed.utf8))
        return try view.change([.configuration(subject: subject, updated)], echo)
    }

    static func resetConfiguration(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let subject = try scope(view)
        let before = RegistryResponse.object(view.state.configuration(of: subject).write)
        guard view.state.ownConfiguration(of: subject) != nil else { return try unchanged(subject, before) }
        try view.checkMode(of: subject)
        return try view.change([.configuration(subject: subject, nil)], before)
    }

    static func mode(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let subject = try scope(view)
        if let subject, view.state.ownMode(of: subject) == nil, !view.call.flag("defaultToGlobal") {
            throw RegistryError(.noOwnMode, "Subject '\(subject)' has no mode of its own.")
        }
        return describe(view.site.readOnlyReason == nil ? view.state.mode(of: subject) : .readOnly)
    }

    static func setMode(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let (subject, state) = (try scope(view), view.state)
        guard let mode = RegistryMode(rawValue: try view.call.fields()["mode"]?.text?.uppercased() ?? "")
        else {
            let modes = RegistryMode.allCases.map(\.rawValue).joined(separator: ", ")
            throw RegistryError(.invalidMode, "Invalid mode. Use one of \(modes).")
        }
        if mode == .importing, state.mode(of: subject) != .importing, !view.call.flag("force"),
            (subject.map { [$0] } ?? state.subjects.keys).contains(where: {
                state.latestVersion(of: $0) != nil
            })
        {
            throw RegistryError(
                .notPermitted, "There are schemas already. To import beside them, add force=true.")
        }
        return try view.change([.mode(subject: subject, mode)], describe(mode))
    }

    static func resetMode(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let subject = try scope(view)
        if subject == nil, view.call.flag("recursive") {
            throw .notServed("recursive; delete the mode of each subject")
        }
        guard let own = view.state.ownMode(of: subject) else {
            return try unchanged(subject, describe(.readWrite))
        }
        return try view.change([.mode(subject: subject, nil)], describe(own))
    }

    /// The subject, or nil for the global settings, which every user may read. An alias has its own.
    private static func scope(_ view: RegistryView) throws(RegistryError) -> String? {
        let (subject, permission) = (view.call.subject, view.call.route.permission)
        if subject != nil || permission != nil { try view.access.require(permission ?? .describe, subject) }
        return subject
    }

    private static func unchanged(_ subject: String?, _ response: RegistryResponse) throws(RegistryError)
        -> RegistryOutcome
    {
        if let subject {
            throw RegistryError(.subjectNotFound, "Subject '\(subject)' has no such setting of its own.")
        }
        return .response(response)
    }

    private static func describe(_ mode: RegistryMode) -> RegistryResponse {
        .object { $0.field("mode", mode.rawValue) }
    }
}
