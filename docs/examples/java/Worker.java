import com.rabbitmq.client.Address;
import com.rabbitmq.client.ConnectionFactory;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.Stream;

/** A worker that sends emails one at a time. */
public class Worker {
  private static final Map<String, Object> RETRIES = Map.of(
      "x-queue-type", "quorum",
      "x-delayed-retry-type", "all", // Retry after 1 s, 2 s, 3 s and so on.
      "x-delayed-retry-min", 1_000,
      "x-delayed-retry-max", 300_000);

  public static void main(String[] args) throws Exception {
    var urls = System.getenv("AMQP_URL").split(",");
    var nodes = Stream.of(urls).map(URI::create).map(u -> new Address(u.getHost(), u.getPort())).toList();
    var factory = new ConnectionFactory();
    factory.setUri(urls[0]);
    factory.setNetworkRecoveryInterval(1_000); // The client reconnects to any of the nodes.

    var connection = factory.newConnection(nodes, "emails");
    var channel = connection.createChannel();
    var busy = new ReentrantLock();
    channel.queueDeclare("emails", true, false, false, RETRIES);
    channel.basicQos(1);
    channel.basicConsume("emails", false, (tag, message) -> {
      var id = message.getEnvelope().getDeliveryTag();
      busy.lock();
      try {
        send(new String(message.getBody(), StandardCharsets.UTF_8));
        channel.basicAck(id, false);
      } catch (RuntimeException e) {
        System.err.println(e);
        channel.basicNack(id, false, true);
      } finally {
        busy.unlock();
      }
    }, tag -> System.err.println("the broker canceled the consumer"));
    Runtime.getRuntime().addShutdownHook(new Thread(busy::lock)); // Finish the current job on exit.
    System.out.println("waiting for emails");
  }

  private static void send(String address) {
    System.out.println("sending: " + address);
  }
}
