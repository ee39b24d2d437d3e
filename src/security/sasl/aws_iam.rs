//! Authentication at Amazon MSK by IAM. The bearer token is a URL with AWS's Signature Version 4.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::{digest, hmac};

use crate::jaas::JaasConfig;
use ottla_types::TimestampMs;

/// The mechanism of AWS's library for Java. MSK takes the same keys by OAUTHBEARER.
pub(super) const MECHANISM: &str = "AWS_MSK_IAM";
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const SERVICE: &str = "kafka-cluster";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The keys of an IAM user or role. They come only from the settings: whoever names a mirror's source must not get a
/// token of the broker's own role.
#[derive(Clone, PartialEq, Eq)]
pub struct AwsKeys {
    id: String,
    secret: String,
    session_token: Option<String>,
    /// None to take it from each broker's name.
    region: Option<String>,
}

impl fmt::Debug for AwsKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AwsKeys")
    }
}

impl AwsKeys {
    pub(super) fn read(jaas: &JaasConfig) -> Result<Self, String> {
        let option = |name| jaas.option(name).filter(|it| !it.is_empty()).map(str::to_owned);
        let (id, secret) = option("awsAccessKeyId").zip(option("awsSecretAccessKey")).ok_or(
            "IAM needs the options awsAccessKeyId=\"…\" and awsSecretAccessKey=\"…\", and with temporary keys \
             awsSessionToken=\"…\"; profiles and roles are not read",
        )?;
        Ok(Self {
            id,
            secret,
            session_token: option("awsSessionToken"),
            region: option("awsRegion"),
        })
    }

    /// Makes a token for the broker at `host`. It lasts for 15 minutes.
    ///
    /// # Errors
    /// The region is unknown.
    pub fn token(&self, host: &str, now: TimestampMs) -> Result<String, String> {
        let region = self.region.as_deref().or_else(|| region_of(host)).ok_or_else(|| {
            format!("the name {host} has no region of AWS: add awsRegion=\"…\" to sasl.jaas.config")
        })?;
        let day = now.date().replace('-', "");
        let clock: String =
            now.time_of_day().chars().filter(char::is_ascii_digit).take(6).collect();
        let (time, scope) =
            (format!("{day}T{clock}Z"), [day.as_str(), region, SERVICE, "aws4_request"]);
        // In the order of their names.
        let parameters = [
            ("Action", Some(format!("{SERVICE}:Connect"))),
            ("X-Amz-Algorithm", Some(ALGORITHM.to_owned())),
            ("X-Amz-Credential", Some(format!("{}/{}", self.id, scope.join("/")))),
            ("X-Amz-Date", Some(time.clone())),
            ("X-Amz-Expires", Some("900".to_owned())),
            ("X-Amz-Security-Token", self.session_token.clone()),
            ("X-Amz-SignedHeaders", Some("host".to_owned())),
        ];
        let parameters = parameters.iter().filter_map(|(name, value)| {
            Some(format!("{name}={}", utf8_percent_encode(value.as_ref()?, ESCAPED)))
        });
        let (query, service) =
            (Vec::from_iter(parameters).join("&"), format!("kafka.{region}.amazonaws.com"));
        let request = format!("GET\n/\n{query}\nhost:{service}\n\nhost\n{}", sha256(""));
        let signed = format!("{ALGORITHM}\n{time}\n{}\n{}", scope.join("/"), sha256(&request));
        // Each part of the scope gives the key for the next.
        let sign = |key: Vec<u8>, text: &str| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
        };
        let key = scope.into_iter().fold(format!("AWS4{}", self.secret).into_bytes(), sign);
        let signature = hex(&sign(key, &signed));
        Ok(URL_SAFE_NO_PAD.encode(format!(
            "https://{service}/?{query}&X-Amz-Signature={signature}&User-Agent=ottla"
        )))
    }
}

/// Reads it from a name like `b-1.shop.x1y2z3.c2.kafka.eu-west-1.amazonaws.com`.
fn region_of(host: &str) -> Option<&str> {
    let before = host.strip_suffix(".cn").unwrap_or(host).strip_suffix(".amazonaws.com")?;
    before.rsplit('.').next()
}

fn sha256(text: &str) -> String {
    hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn token_has_the_signature_that_the_library_of_aws_makes() {
        let jaas =
            r#"M required awsAccessKeyId="ID" awsSecretAccessKey="hush" awsSessionToken="a+b/c=";"#;
        let keys = AwsKeys::read(&JaasConfig::parse(jaas).unwrap()).unwrap();
        let token = |host| keys.token(host, TimestampMs(1_800_000_000_000));
        let url = URL_SAFE_NO_PAD
            .decode(token("b-1.shop.c2.kafka.eu-west-1.amazonaws.com").unwrap())
            .unwrap();
        // By aws-msk-iam-sasl-signer-python, but for the order of the parameters and the user agent.
        let expected = "https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect\
                        &X-Amz-Algorithm=AWS4-HMAC-SHA256\
                        &X-Amz-Credential=ID%2F20270115%2Feu-west-1%2Fkafka-cluster%2Faws4_request\
                        &X-Amz-Date=20270115T080000Z\
                        &X-Amz-Expires=900\
                        &X-Amz-Security-Token=a%2Bb%2Fc%3D\
                        &X-Amz-SignedHeaders=host\
                        &X-Amz-Signature=5b277c9945a9d5f211722599cebb27c5f43c15969a89c26a8768c5807a28aef4\
                        &User-Agent=ottla";
        assert_eq!(String::from_utf8(url).unwrap(), expected);
        assert!(token("kafka.test").unwrap_err().contains("add awsRegion="));
    }
}
