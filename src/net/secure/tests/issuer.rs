//! Clients that get their bearer tokens from an issuer. The requests are those of Kafka 4.4's client.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use serde_json::{Value, json};

use super::*;
use crate::secure::issuer::TokenCache;
use crate::testing::responding;
use ottla_security::sasl::settings::SignIn;

const TOKEN: &str = "HTTP/1.1 200 OK\r\n\r\n{\"access_token\":\"t\",\"expires_in\":600}";
const BY_SECRET: [&str; 2] =
    ["client.credentials.client.id=a b", "client.credentials.client.secret=c+"];
const JWT_BEARER: &str =
    "jwt.retriever.class=org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever";

/// Reads settings whose keys lack `sasl.oauthbearer.`, and the options of the login module.
fn read(url: &str, lines: &[&str], options: &str) -> Result<SignIn, String> {
    let mut pairs = settings(&[
        pair("sasl.mechanism", "OAUTHBEARER"),
        pair("sasl.jaas.config", &format!("x.OAuthBearerLoginModule required {options};")),
        pair("sasl.oauthbearer.token.endpoint.url", url),
    ]);
    for (key, value) in lines.iter().map(|line| line.split_once('=').unwrap()) {
        pairs.insert(format!("sasl.oauthbearer.{key}"), value.to_owned());
    }
    SignIn::read(&|key| pairs.get(key).cloned(), &[]).map_err(|fault| fault.message)
}

async fn token(cache: &TokenCache, sign_in: &SignIn) -> io::Result<String> {
    let SignIn::Issuer(request) = sign_in else { panic!("{sign_in:?}") };
    cache.token(request, &TcpNetwork, &SystemRandom).await
}

/// Returns the request that the issuer sees.
async fn request(lines: &[&str], options: &str) -> String {
    let (url, issuer) = responding(vec![TOKEN.to_owned()]).await;
    let sign_in = read(&format!("{url}/token"), lines, options).unwrap();
    assert_eq!(token(&TokenCache::default(), &sign_in).await.unwrap(), "t");
    issuer.await.unwrap().remove(0)
}

#[tokio::test]
async fn token_is_requested_by_secret_or_assertion() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "a.b.c\r\n").unwrap();
    let file = format!("assertion.file={}", file.path().display());
    let [id, secret] = BY_SECRET;
    let by_credentials = "grant_type=client_credentials";
    let by_assertion = "grant_type=client_credentials&client_assertion_type=urn%3Aietf%3Aparams%3A\
                        oauth%3Aclient-assertion-type%3Ajwt-bearer&client_assertion=a.b.c&client_id=a%20b";
    let by_grant =
        "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=a.b.c&scope=s";
    let old = "clientId=x clientSecret=y scope=z";
    for (lines, options, basic, form) in [
        (vec![id, secret], "", Some("YSBiOmMr"), by_credentials),
        (vec![id, secret, "header.urlencode=true"], "", Some("YSUyMGI6YyUyQg=="), by_credentials),
        (vec![], old, Some("eDp5"), "grant_type=client_credentials&scope=z"),
        (
            vec![id, secret, "scope=r&w"],
            old,
            Some("YSBiOmMr"),
            "grant_type=client_credentials&scope=r%26w",
        ),
        (vec![id, secret, file.as_str()], "", None, by_assertion),
        (vec![JWT_BEARER, file.as_str(), "scope=s"], "", None, by_grant),
    ] {
        let request = request(&lines, options).await;
        let (head, body) = request.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("POST /token HTTP/1.1\r\n"), "{head}");
        let found = head.lines().find_map(|line| line.strip_prefix("authorization: Basic "));
        assert_eq!((found, body), (basic, form));
    }
}

#[tokio::test]
async fn assertion_is_signed_with_the_private_key() {
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/keystore/fixtures");
    let template = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(template.path(), r#"{"header":{"kid":"k"},"payload":{"exp":1,"x":2}}"#).unwrap();
    let template = format!("assertion.template.file={}", template.path().display());
    for (algorithm, key_file, plain) in
        [("RS256", "rsa.pem", "rsa.pem"), ("es256", "ec-encrypted.pem", "ec.pem")]
    {
        let lines: [&str; 7] = [
            JWT_BEARER,
            &template,
            &format!("assertion.algorithm={algorithm}"),
            &format!("assertion.private.key.file={fixtures}/{key_file}"),
            "assertion.private.key.passphrase=key-secret",
            "assertion.claim.iss=ada",
            "assertion.claim.jti.include=true",
        ];
        let request = request(&lines, "").await;
        let (_, assertion) = request.split_once("&assertion=").unwrap();
        let parts: Vec<_> =
            assertion.split('.').map(|it| URL_SAFE_NO_PAD.decode(it).unwrap()).collect();
        let [header, claims] =
            [0, 1].map(|at| serde_json::from_slice::<Value>(&parts[at]).unwrap());
        assert_eq!(header, json!({"alg": algorithm.to_uppercase(), "kid": "k", "typ": "JWT"}));
        let (now_s, id) = (claims["iat"].as_i64().unwrap(), claims["jti"].as_str().unwrap());
        let (nbf, exp) = (now_s - 60, now_s + 300);
        assert_eq!(
            claims,
            json!({"iss": "ada", "x": 2, "iat": now_s, "nbf": nbf, "exp": exp, "jti": id})
        );

        let pem = std::fs::read_to_string(format!("{fixtures}/{plain}")).unwrap();
        let key = KeyPair::from_pem(&pem[pem.find("-----BEGIN PRIVATE").unwrap()..]).unwrap();
        let public = match algorithm {
            "RS256" => UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public_key_raw()),
            _ => UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key.public_key_raw()),
        };
        let (signed, _) = assertion.rsplit_once('.').unwrap();
        assert!(public.verify(signed.as_bytes(), &parts[2]).is_ok(), "{algorithm}");
    }
}

#[tokio::test]
async fn token_is_kept_for_half_of_its_time_and_refusals_are_explained() {
    let refusal = "HTTP/1.1 401 No\r\n\r\n{\"error\":\"invalid_client\"}";
    let next = TOKEN.replace("\"t\"", "\"u\"");
    let responses = ["HTTP/1.1 503 No\r\n\r\n", refusal, TOKEN, next.as_str()];
    let (url, issuer) = responding(responses.map(str::to_owned).to_vec()).await;
    let (cache, sign_in) = (TokenCache::default(), read(&url, &BY_SECRET, "").unwrap());
    assert_eq!(token(&cache, &sign_in).await.unwrap_err().kind(), io::ErrorKind::Other);
    let error = token(&cache, &sign_in).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
    let said = "the answer is HTTP status 401, without a token: invalid_client";
    assert_eq!(error.to_string(), format!("no token from {url}: {said}"));
    for (after_s, expected) in [(0, "t"), (200, "t"), (101, "u")] {
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(after_s)).await;
        tokio::time::resume();
        assert_eq!(token(&cache, &sign_in).await.unwrap(), expected);
    }
    assert_eq!(issuer.await.unwrap().len(), 4);
}

#[test]
fn invalid_oauthbearer_setting_is_named_in_the_error() {
    let (url, key) = ("https://issuer.test/token", "assertion.private.key.file=k");
    for (url, lines, said) in [
        ("issuer.test", vec![], "token.endpoint.url must be the issuer's address"),
        (url, vec![], "client.credentials.client.id is not set"),
        (url, vec![BY_SECRET[0]], "client.credentials.client.secret is not set"),
        (url, vec![JWT_BEARER], "assertion.private.key.file is not set"),
        (url, vec![JWT_BEARER, key, "assertion.algorithm=HS256"], "assertion.algorithm must be"),
        (
            url,
            vec![JWT_BEARER, key, "assertion.claim.exp.seconds=-1"],
            "assertion.claim.exp.seconds must",
        ),
        (url, vec!["jwt.retriever.class=my.Own"], "jwt.retriever.class: 'my.Own' is neither"),
    ] {
        let error = read(url, &lines, "").unwrap_err();
        assert!(error.starts_with(&format!("sasl.oauthbearer.{said}")), "{error}");
    }
}
