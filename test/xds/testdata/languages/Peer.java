import io.grpc.*;
import io.grpc.stub.*;
import io.grpc.xds.*;
import java.io.*;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/** A gRPC client ("call TARGET") or server ("serve ADDRESS:PORT") for languages_test.go. */
public class Peer {
  static final MethodDescriptor.Marshaller<byte[]> BYTES = new MethodDescriptor.Marshaller<>() {
    public InputStream stream(byte[] value) {
      return new ByteArrayInputStream(value);
    }

    public byte[] parse(InputStream stream) {
      try {
        return stream.readAllBytes();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  };

  static MethodDescriptor<byte[], byte[]> method(MethodDescriptor.MethodType type, String name) {
    return MethodDescriptor.newBuilder(BYTES, BYTES).setType(type).setFullMethodName(name).build();
  }

  public static void main(String[] args) throws Exception {
    if (args[0].equals("call")) {
      call(args[1]);
    } else {
      serve(Integer.parseInt(args[1].split(":")[1]));
    }
    System.exit(0);
  }

  static void call(String target) throws IOException {
    var credentials = XdsChannelCredentials.create(InsecureChannelCredentials.create());
    var headers = new AtomicReference<Metadata>();
    var user = new Metadata();
    user.put(Metadata.Key.of("x-user", Metadata.ASCII_STRING_MARSHALLER), "ann");
    var channel = Grpc.newChannelBuilder(target, credentials)
        .intercept(MetadataUtils.newAttachHeadersInterceptor(user))
        .intercept(MetadataUtils.newCaptureMetadataInterceptor(headers, new AtomicReference<>())).build();
    var check = method(MethodDescriptor.MethodType.UNARY, "grpc.health.v1.Health/Check");
    var input = new BufferedReader(new InputStreamReader(System.in));
    while (input.readLine() != null) {
      try {
        ClientCalls.blockingUnaryCall(channel, check, CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS), new byte[0]);
        System.out.println("ok " + headers.get().get(Metadata.Key.of("name", Metadata.ASCII_STRING_MARSHALLER)));
      } catch (StatusRuntimeException e) {
        System.out.println("error " + e.getMessage().replace('\n', ' '));
      }
    }
  }

  static void serve(int port) throws IOException {
    var echo = ServerServiceDefinition.builder("test.Echo")
        .addMethod(method(MethodDescriptor.MethodType.BIDI_STREAMING, "test.Echo/Stream"), ServerCalls.asyncBidiStreamingCall(replies -> replies));
    XdsServerBuilder.forPort(port, XdsServerCredentials.create(InsecureServerCredentials.create()))
        .drainGraceTime(1, TimeUnit.SECONDS).addService(echo.build()).build().start();
    System.in.read();
  }
}
