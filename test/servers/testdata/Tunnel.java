import io.spiffe.provider.SpiffeSslContextFactory;
import io.spiffe.spiffeid.SpiffeId;
import io.spiffe.workloadapi.DefaultX509Source;
import java.io.IOException;
import java.net.*;
import java.util.Set;

/** Passes port 15001 of an address to its port 8443, over the mutual TLS of java-spiffe. Arguments: address, SPIFFE ID there. */
public class Tunnel {
    public static void main(String[] args) throws Exception {
        var tls = SpiffeSslContextFactory.getSslContext(SpiffeSslContextFactory.SslContextOptions.builder()
            .x509Source(DefaultX509Source.newSource()).acceptedSpiffeIdsSupplier(() -> Set.of(SpiffeId.parse(args[1]))).build());
        var listener = new ServerSocket(15001, 0, InetAddress.getByName(args[0]));
        while (true) {
            var near = listener.accept();
            var far = tls.getSocketFactory().createSocket(args[0], 8443);
            new Thread(() -> copy(near, far)).start();
            new Thread(() -> copy(far, near)).start();
        }
    }

    static void copy(Socket from, Socket to) {
        try (from; to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException e) {
            System.err.println(e);
        }
    }
}
