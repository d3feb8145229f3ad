/** The Java client with Amazon's login modules and an access key that Weir issued, which is in the environment. */
public final class JavaIam {
    private static final String AMAZON = "software.amazon.msk.auth.iam.";

    private JavaIam() {
    }

    public static void main(String[] arguments) throws Exception {
        // Without these the SDK would look for credentials and a region beyond this machine.
        if (!"true".equals(System.getenv("AWS_EC2_METADATA_DISABLED")) || System.getenv("AWS_REGION") == null || System.getenv("AWS_SECRET_ACCESS_KEY") == null) {
            throw new IllegalStateException("the environment lacks a key, a region or AWS_EC2_METADATA_DISABLED=true");
        }
        new Login("IAM").module("AWS_MSK_IAM", AMAZON + "IAMLoginModule", "")
            .with("sasl.client.callback.handler.class", AMAZON + "IAMClientCallbackHandler")
            .accepted("AWS_MSK_IAM", "ida");
        new Login("IAM").module("OAUTHBEARER", "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule", "")
            .with("sasl.login.callback.handler.class", AMAZON + "IAMOAuthBearerLoginCallbackHandler")
            .with("sasl.client.callback.handler.class", AMAZON + "IAMOAuthBearerLoginCallbackHandler")
            .accepted("OAUTHBEARER", "ida");
        System.exit(0);
    }
}
