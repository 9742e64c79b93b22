import java.io.*;
import java.net.*;
import java.nio.file.Path;
import java.security.*;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.concurrent.Executors;
import javax.net.ssl.*;

/** Greets one workload over mutual TLS. Arguments: directory of the SVID, address, port, SPIFFE ID of the caller. */
public class Server {
    static final char[] PASSWORD = "changeit".toCharArray();
    static final int URI_NAME = 6;
    static Path loaded;
    static SSLContext context;

    public static void main(String[] args) throws Exception {
        var listener = new ServerSocket(Integer.parseInt(args[2]), 0, InetAddress.getByName(args[1]));
        var threads = Executors.newFixedThreadPool(16);
        while (true) {
            var socket = listener.accept();
            threads.execute(() -> greet(socket, args[0], args[3]));
        }
    }

    /** Each renewal is a directory of its own, to which ..data leads. */
    static synchronized SSLContext current(String dir) throws IOException, GeneralSecurityException {
        var version = Path.of(dir, "..data").toRealPath();
        if (!version.equals(loaded)) {
            var keys = KeyManagerFactory.getInstance("SunX509");
            keys.init(KeyStore.getInstance(version.resolve("svid.p12").toFile(), PASSWORD), PASSWORD);
            var roots = TrustManagerFactory.getInstance("PKIX");
            roots.init(KeyStore.getInstance(version.resolve("bundle.p12").toFile(), PASSWORD));
            context = SSLContext.getInstance("TLS");
            context.init(keys.getKeyManagers(), roots.getTrustManagers(), null);
            loaded = version;
        }
        return context;
    }

    static void greet(Socket socket, String dir, String allowed) {
        try (socket; var tls = (SSLSocket) current(dir).getSocketFactory().createSocket(socket, null, true)) {
            tls.setSoTimeout(10_000);
            tls.setNeedClientAuth(true);
            tls.startHandshake();
            var caller = (X509Certificate) tls.getSession().getPeerCertificates()[0];
            var known = caller.getSubjectAlternativeNames().contains(List.of(URI_NAME, allowed));
            tls.getOutputStream().write((known ? "hello\n" : "forbidden\n").getBytes());
        } catch (IOException | GeneralSecurityException e) {
            System.err.println(e);
        }
    }
}
