import java.io.IOException;
import java.net.URI;
import java.net.http.*;
import java.time.Duration;

// Posts to a URL ten times a second with Java's HttpClient, and prints the time and the answer of each call.
public class Caller {
  public static void main(String[] args) throws InterruptedException {
    var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    var request = HttpRequest.newBuilder(URI.create(args[0])).timeout(Duration.ofSeconds(2)).POST(HttpRequest.BodyPublishers.ofString("order")).build();
    while (true) {
      long began = System.currentTimeMillis();
      String answer;
      try {
        answer = client.send(request, HttpResponse.BodyHandlers.ofString()).body();
      } catch (IOException e) {
        answer = "failed";
      }
      System.out.println(began + " " + answer);
      Thread.sleep(100);
    }
  }
}
