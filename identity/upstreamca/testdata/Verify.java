import java.nio.file.*;
import java.security.KeyStore;
import java.security.cert.*;
import javax.net.ssl.*;

/** For each directory, verifies svid.pem as a TLS server does that trusts only top.pem, and writes the verdict to java.txt. */
public class Verify {
    static X509Certificate[] read(Path file) throws Exception {
        try (var in = Files.newInputStream(file)) {
            return CertificateFactory.getInstance("X.509").generateCertificates(in).toArray(new X509Certificate[0]);
        }
    }

    public static void main(String[] directories) throws Exception {
        for (String name : directories) {
            Path dir = Path.of(name);
            String verdict = "";
            try {
                KeyStore store = KeyStore.getInstance("PKCS12");
                store.load(null, null);
                store.setCertificateEntry("top", read(dir.resolve("top.pem"))[0]);
                TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
                factory.init(store);
                ((X509TrustManager) factory.getTrustManagers()[0]).checkClientTrusted(read(dir.resolve("svid.pem")), "EC");
            } catch (Exception e) {
                verdict = e.toString();
            }
            Files.writeString(dir.resolve("java.txt"), verdict);
        }
    }
}
