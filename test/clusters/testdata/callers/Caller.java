import java.io.IOException;
import java.net.URI;
import java.net.http.*;

// Does what "podprogram call return URL" does, with Java's HttpClient.
public class Caller {
  public static void main(String[] args) throws InterruptedException {
    var builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
    var request = HttpRequest.newBuilder(URI.create(args[0])).POST(HttpRequest.BodyPublishers.ofString("order")).build();
    for (var client = builder.build(); ; Thread.sleep(100)) {
      long began = System.currentTimeMillis();
      String answer;
      try {
        answer = client.send(request, HttpResponse.BodyHandlers.ofString()).body().strip();
      } catch (IOException e) {
        answer = "failed";
      }
      System.out.println(began + " " + System.currentTimeMillis() + " " + answer);
      if (!answer.contains("-near-")) {
        client.shutdownNow();
        client = builder.build();
      }
    }
  }
}
