import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Scanner;

// The protocol is that of lookup.c.
public class Lookup {
    public static void main(String[] args) {
        Scanner lines = new Scanner(System.in);
        while (lines.hasNextLine()) {
            String[] fields = lines.nextLine().split(" ");
            new Thread(() -> {
                StringBuilder answer = new StringBuilder(fields[0]);
                try {
                    // A socket connects only to the first address.
                    answer.append(" ").append(InetAddress.getByName(fields[1]).getHostAddress());
                } catch (UnknownHostException e) {
                    // A failed lookup has no address.
                }
                System.out.println(answer);
            }).start();
        }
    }
}
