<?php

namespace App\Queue;

use BackedEnum;
use Closure;
use GuzzleHttp\Client;
use GuzzleHttp\Exception\TransferException;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Queue\Queue;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\DB;
use PhpAmqpLib\Channel\AMQPChannel;
use PhpAmqpLib\Connection\AbstractConnection;
use PhpAmqpLib\Connection\AMQPConnectionConfig;
use PhpAmqpLib\Connection\AMQPConnectionFactory;
use PhpAmqpLib\Exception\AMQPExceptionInterface;
use RuntimeException;
use UnitEnum;

/** A queue driver that enqueues over HTTP or through the outbox, and receives jobs over AMQP. */
class TriagemqQueue extends Queue implements QueueContract
{
    private const RETRY_SECONDS = 10;

    private ?AbstractConnection $connection = null;

    private ?AMQPChannel $channel = null;

    public function __construct(private array $settings)
    {
        $this->dispatchAfterCommit = $settings['after_commit'];
    }

    public function push($job, $data = '', $queue = null): mixed
    {
        return $this->later(null, $job, $data, $queue);
    }

    public function later($delay, $job, $data = '', $queue = null): mixed
    {
        $payload = $this->createPayload($job, $this->name($queue), $data, $delay);
        $store = fn () => $this->pushRaw($payload, $queue, ['delay' => $delay]);

        return $this->enqueueUsing($job, $payload, $queue, $delay, $store);
    }

    public function pushRaw($payload, $queue = null, array $options = []): string
    {
        $args = json_decode($payload, flags: JSON_THROW_ON_ERROR);
        $job = ['queue' => $this->name($queue), 'type' => $args->displayName, 'id' => $args->uuid, 'args' => $args];
        $seconds = $this->secondsUntil($options['delay'] ?? 0);
        if ($seconds > 0) {
            $job['run_in'] = $seconds * 1000;
        }
        $this->settings['outbox'] ? $this->insert($job, $payload) : $this->store($job);

        return $args->uuid;
    }

    public function pop($queue = null): ?TriagemqJob
    {
        $name = $this->name($queue);
        $message = $this->onChannel(fn (AMQPChannel $channel) => $channel->basic_get($name));

        return $message ? new TriagemqJob($this->container, $message, $this->connectionName, $name) : null;
    }

    public function size($queue = null): int
    {
        return $this->pendingSize($queue);
    }

    public function pendingSize($queue = null): int
    {
        return $this->onChannel(fn (AMQPChannel $channel) => $channel->queue_declare($this->name($queue), true)[1]);
    }

    // AMQP does not provide the next three values. "triagemq queue show" has them.

    public function delayedSize($queue = null): ?int
    {
        return null;
    }

    public function reservedSize($queue = null): ?int
    {
        return null;
    }

    public function creationTimeOfOldestPendingJob($queue = null): ?int
    {
        return null;
    }

    /** A row in the outbox must be part of the transaction, even if its job asks for afterCommit. */
    protected function shouldDispatchAfterCommit($job): bool
    {
        return ! $this->settings['outbox'] && parent::shouldDispatchAfterCommit($job);
    }

    private function name(UnitEnum|string|null $queue): string
    {
        if ($queue instanceof UnitEnum) {
            $queue = $queue instanceof BackedEnum ? $queue->value : $queue->name;
        }
        $name = $queue ?: $this->settings['queue'];

        // Laravel 13 can forward one queue to another.
        return method_exists($this, 'resolveQueue') ? $this->resolveQueue($name) : $name;
    }

    private function insert(array $job, string $payload): void
    {
        DB::table('triagemq_outbox')->insert([
            'queue' => $job['queue'],
            'type' => $job['type'],
            'message_id' => $job['id'],
            'body' => $payload,
            'headers' => isset($job['run_in']) ? json_encode(['x-run-in' => $job['run_in']]) : null,
        ]);
    }

    /**
     * Tries the nodes in turn. The idempotency key makes a repeated request harmless. It cannot be
     * the job's ID, because queue:retry enqueues that ID again.
     */
    private function store(array $job): void
    {
        $job['idempotency_key'] = bin2hex(random_bytes(16));
        $nodes = Arr::shuffle(explode(',', $this->settings['url']));
        $deadline = time() + self::RETRY_SECONDS;
        for ($try = 0; ; $try++) {
            [$status, $text] = $this->post($nodes[$try % count($nodes)], $job);
            if ($status === 200 || $status === 201) {
                return;
            }
            if ($status < 500) {
                throw new RuntimeException("TriageMQ refused the job: $status $text");
            }
            if (time() > $deadline) {
                throw new RuntimeException("TriageMQ did not confirm the job: $text");
            }
            usleep(100_000);
        }
    }

    private function post(string $node, array $job): array
    {
        $http = new Client(['connect_timeout' => 2, 'timeout' => 4, 'http_errors' => false, 'allow_redirects' => false]);
        try {
            $response = $http->post(trim($node, ' /').'/api/jobs/'.rawurlencode($this->settings['vhost']), ['json' => $job]);

            return [$response->getStatusCode(), (string) $response->getBody()];
        } catch (TransferException $e) {
            return [503, preg_replace('~//\S*@~', '//', $e->getMessage())]; // Hide the password.
        }
    }

    /** After an error, queue:work logs it and polls again, which connects to a random node. */
    private function onChannel(Closure $call): mixed
    {
        try {
            return $call($this->channel ??= $this->connect());
        } catch (AMQPExceptionInterface $e) {
            rescue(fn () => $this->connection?->close(), report: false);
            $this->channel = null;
            throw $e;
        }
    }

    private function connect(): AMQPChannel
    {
        $url = parse_url(trim(Arr::random(explode(',', $this->settings['amqp']))));
        $config = new AMQPConnectionConfig();
        $config->setHost($url['host']);
        $config->setPort($url['port'] ?? ($url['scheme'] === 'amqps' ? 5671 : 5672));
        $config->setUser(rawurldecode($url['user']));
        $config->setPassword(rawurldecode($url['pass']));
        $config->setVhost($this->settings['vhost']);
        $config->setHeartbeat(0); // PHP cannot send heartbeats while a job runs.
        $config->setReadTimeout(10);
        $config->setWriteTimeout(10);
        $config->setChannelRPCTimeout(10);
        if ($url['scheme'] === 'amqps') {
            $config->setIsSecure(true);
            $config->setNetworkProtocol('tls');
            $config->setSslVerify(true);
            $config->setSslVerifyName(true);
        }
        $this->connection = AMQPConnectionFactory::create($config);

        return $this->connection->channel();
    }
}
