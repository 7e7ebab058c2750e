import Testing
import TextFormats

@testable import SystemIO

/// Keystores as openssl and keytool write them.
@Suite("Keys and certificates")
struct TLSCredentialsTests {
    /// `openssl pkcs8 -topk8`, with the password `secret`.
    private static let encryptedKey = """
        -----BEGIN ENCRYPTED PRIVATE KEY-----
        MIHsMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAgM/hCYhMSMaQICCAAw
        DAYIKoZIhvcNAgkFADAdBglghkgBZQMEASoEEKKns6ja7Clz8DPUYWmVQJIEgZAv
        w/s7OgY+GplJv1urPoPf+WOi6+yyjVX2FC8j2uyekD3TwlL6XzWxvCyiAiTiDosA
        QY1+nOBHb7iXEAPSG4vWULUt9Wgq06gEZI2wCcJE7bWvzGDfLnXhLrSZRzm8tvKu
        OqSBJp3BV5oe0X/csRL0BdH0oq3q5ink5+QLNcfMpIaB2/hx0xMr1WH7WwX4SuI=
        -----END ENCRYPTED PRIVATE KEY-----

        """
    /// `openssl pkcs12 -export`, with the password `secret`.
    private static let keystore = """
        MIID/AIBAzCCA7IGCSqGSIb3DQEHAaCCA6MEggOfMIIDmzCCAlIGCSqGSIb3DQEHBqCCAkMwggI/AgEAMIICOAYJKo
        ZIhvcNAQcBMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAhgm/fpmElo6gICCAAwDAYIKoZIhvcNAgkFADAd
        BglghkgBZQMEASoEEEbQJasEtifkQtMSw5XmtIiAggHQDexc1Gdm7H2LUq9cZTZIBSRIPZFIwCGjuaxqYlC3m3Nzlh
        rNI1ttBGv8uKxR94oQWoJq/hCLKMiJFogLPS9Yq5+OuR3QbSKBANOCFdsnOSUYuo4G0lNzFxVaKZFKAz3XEVX8c9HV
        nqH+vaV7K8an0LNaKyymhnE+lFPUQXQLod16dPKopqnXiJGbV2/0Ugq6cv8X1sLKvFgrsjB0fzGbT6uKcHU4yirAYz
        b15Q21UvhKLjKKEoBSggxOJ1fkKE4mJv69iJk4qMva54dPqTI+hvOvAa5h8xnk934Lrt2pP1S1UaO58mAFcSZLzzw1
        xDIPnheLPEuUbjN4elfT2SiTgBqC1J8asMAjkbD5lLMsPJeBdDiVzAK/kNkujNFWNUHKVxcSmRxwFutC7dRsWv2sPN
        odYjIZtA6FHczSqHcMoCZqX82DjsmMCP9xUhOyPLy7Ae0p69q/7nxE+qngloXM/RdpmezIh6gAe8y+ODjWgFyXTHpR
        7P7l4qllw1howKiseqWcWjrJNUsv7blJzBblnXcMK1/jXTdlTOM5DSA2DX6zwOkNYtTyAbEtIszAr1CgJnqH2ybXOm
        m5HKAXYttWi7wIx8xmzxJ+KjnlxEnXy/IwggFBBgkqhkiG9w0BBwGgggEyBIIBLjCCASowggEmBgsqhkiG9w0BDAoB
        AqCB7zCB7DBXBgkqhkiG9w0BBQ0wSjApBgkqhkiG9w0BBQwwHAQIdB/HeLrKpbsCAggAMAwGCCqGSIb3DQIJBQAwHQ
        YJYIZIAWUDBAEqBBB2gslXBlEQNAvnpShgLhQBBIGQzp3wNWrW7xBJhWZcZdH4N9hru61Oo+C6GRiX/RjVTNP69DqG
        WHnRMpNhjkHiXAxiwnoURFyhnhrpAJwue5tSt+T+S4BoQmCwY27R5jCqyhnG72Or7ibhvDezW1lF/bf13uUJm5lmo3
        z8N8RPjsMwcKL3Ym6E83Fzv/O7919JkfSo6LLpUQv76dTmXHfPPloIMSUwIwYJKoZIhvcNAQkVMRYEFBNdmgmipqBH
        sDkTBF7U0Kg+o0RlMEEwMTANBglghkgBZQMEAgEFAAQgvWDxbRmDCuMZvNhaO252Sc9IgeGm6M3nP8EAZC5xNc0ECA
        Q0br6lQkiPAgIIAA==
        """
    /// `keytool -importcert`, with the password `secret`.
    private static let truststore = """
        MIIC4gIBAzCCAowGCSqGSIb3DQEHAaCCAn0EggJ5MIICdTCCAnEGCSqGSIb3DQEHBqCCAmIwggJeAgEAMIICVwYJKo
        ZIhvcNAQcBMGYGCSqGSIb3DQEFDTBZMDgGCSqGSIb3DQEFDDArBBTaQiD5ipcjqyPssKIwv/RPxkPBmQICJxACASAw
        DAYIKoZIhvcNAgkFADAdBglghkgBZQMEASoEEKgq3U1fNUsRth85xXbj21mAggHgwfIbqj4Yn3KPE/mPyIw453hpnp
        a1ikHtrgRjmPU0yUhOvZ8fhH4l+r/X06rY5yzLVLXG8XIDxms3eRvAMGf80O3x8g3wnbUPHIrI158+tx6UQfElhL9N
        wVtYhwc9nrlAoRmw8I1DFqFAUvYVShh7pgD185rJYAlz8VYwLFRZUHxmvluAKmsslPdnn2BNGjvIoIjPLdwt8q/lx/
        9VSpFVw3m6ClMR9mXkKeDXWMxQrbmWHYO8Id8/E8L6XTLUZgd2pKro0ZbjSt4inZbkdBLWvKMfISFGXy0qwFlxopUU
        vHLEvFMIpNkI5EskWqA4qnWGAYgMbevgx2sNlHQviec1QwO5Xb58mdc9kh+hvWad5TasOe8jnYx7WixaKZfD35I2KQ
        r422HmfsAt6uFpiKvZQmh+HMzMntWF6fYvKqCY8YZUP8EHtanUDI0uOiH/wvwlV0Inma8GlrMRLzdT2rC+BdJ53idZ
        jD25XBdP0rjjPciA+voooHNrKtoSCfcsVsimF/M/NmKwn9AAnPkQ9vjZ6HQAZVJyj2nf6jGQsCG7x33eY7jYqNV4vw
        MiZcz46LoytxbbKJWZMgX9ZySnMGmRZfaiBJW/P/zHXNoYcEMUKT4d8huVdFyBJMFk0xz9nfAaME0wMTANBglghkgB
        ZQMEAgEFAAQgNmGGDMAWg2leKLfSDfnT3PfHGPFXCQjJ/yynFL8K/30EFBYQVMw5futV4Q1ly0o5AlPh6MdyAgInEA
        ==
        """

    private func source(_ bytes: [UInt8]) -> TLSSource {
        TLSSource(setting: "s", path: "/a.jks", bytes: bytes)
    }

    private func decoded(_ text: String) throws -> [UInt8] {
        try #require(Base64.bytes(text.filter { !$0.isWhitespace }))
    }

    private func refusal(_ store: TLSStore, keyPassword: String? = nil) throws -> String {
        let error = #expect(throws: TLSConfigurationError.self) {
            _ = try TLSCredentials(store, keyPassword: keyPassword, needsKey: true)
        }
        return try #require(error).reason
    }

    @Test("a store of openssl holds a key and a certificate that belong together")
    func keystores() throws {
        let bytes = try decoded(Self.keystore)
        var configuration = TLSConfiguration()
        configuration.keystore = .pkcs12(source(bytes), password: "secret")
        _ = try TLSContext.server(configuration)
        #expect(try refusal(.pkcs12(source(bytes), password: "guess")) == "/a.jks: its password is wrong")
        #expect(try refusal(.pkcs12(source([1, 2, 3]), password: "")) == "/a.jks: it is no PKCS#12 store")
        #expect(
            try refusal(.pkcs12(source(Array(bytes.prefix(500))), password: ""))
                == "/a.jks: it is no PKCS#12 store")
    }

    @Test("a truststore of keytool holds certificates without a key")
    func truststores() throws {
        let store = TLSStore.pkcs12(source(try decoded(Self.truststore)), password: "secret")
        #expect(try TLSCredentials(store, keyPassword: nil, needsKey: false).certificates.count == 1)
        #expect(try refusal(store) == "/a.jks: it holds no private key")
    }

    @Test("an encrypted key needs its password, and is never asked for on the terminal")
    func encrypted() throws {
        let authority = try CertificateAuthority(name: "CA", days: 1)
        let store = TLSStore.pem(
            source(Array(authority.pem.certificate.utf8)), key: source(Array(Self.encryptedKey.utf8)))
        #expect(try refusal(store) == "/a.jks: the private key is encrypted; set ssl.key.password")
        #expect(
            try refusal(store, keyPassword: "guess")
                == "/a.jks: the private key cannot be decrypted: ssl.key.password is wrong")
        #expect(try TLSCredentials(store, keyPassword: "secret", needsKey: true).key != nil)
    }

    @Test("a JCEKS store is refused with the command that converts it")
    func java() throws {
        let expected =
            "/a.jks: it is a JCEKS store; convert it with: keytool -importkeystore"
            + " -srckeystore /a.jks -destkeystore /a.p12 -deststoretype PKCS12"
        #expect(try refusal(.pkcs12(source([0xCE, 0xCE, 0xCE, 0xCE, 0, 0]), password: "x")) == expected)
    }
}
