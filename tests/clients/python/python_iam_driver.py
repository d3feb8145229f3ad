"""The Python clients with Amazon's signer and an access key that Weir issued, which is in the environment."""

import os

from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore.credentials import CredentialProvider, Credentials

from python_logins import CLIENTS, Confluent, KafkaPython, Login, accepted, refused
from secured import keep_secret, secret

# Without these the SDK would look for credentials and a region beyond this machine.
assert os.environ["AWS_EC2_METADATA_DISABLED"] == "true"
REGION, KEY_ID, KEY = (os.environ[name] for name in ("AWS_REGION", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))


def from_the_environment():
    token, _ = MSKAuthTokenProvider.generate_auth_token(REGION)
    keep_secret("iam-token", token.encode())
    return token


def signed_with(*credentials):
    class Provider(CredentialProvider):
        def load(self):
            return Credentials(*credentials)
    return Login("IAM", "ida", "OAUTHBEARER", token=lambda: MSKAuthTokenProvider.generate_auth_token_from_credentials_provider(REGION, Provider())[0])


for client in CLIENTS:
    accepted(client, "OAUTHBEARER", Login("IAM", "ida", "OAUTHBEARER", token=from_the_environment))
accepted(KafkaPython, "AWS_MSK_IAM", Login("IAM", "ida", "AWS_MSK_IAM"))
refused(Confluent, "wrong secret", signed_with(KEY_ID, secret("wrong")))
refused(Confluent, "unknown key", signed_with("AKIAUNKNOWN", KEY))
refused(Confluent, "temporary credentials", signed_with(KEY_ID, KEY, secret("wrong")))
