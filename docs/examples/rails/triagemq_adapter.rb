require "json"
require "net/http"
require "securerandom"

# An Active Job adapter that enqueues over HTTP. It keeps no connection, so threads and forked
# processes can share it.
class TriagemqAdapter
  # This is not an ActiveJob::EnqueueError, because perform_later would only return false.
  class Error < StandardError; end

  RETRY_SECONDS = 10
  TIMEOUTS = { open_timeout: 2, read_timeout: 4, write_timeout: 4 }.freeze
  NETWORK_ERRORS = [IOError, SocketError, SystemCallError, Timeout::Error, OpenSSL::SSL::SSLError].freeze

  def initialize(urls, vhost: "/")
    @nodes = urls.split(",").map { |url| URI(url.strip) }
    raise ArgumentError, "TriageMQ needs at least one URL" if @nodes.empty?

    @path = "/api/jobs/#{URI.encode_www_form_component(vhost).gsub("+", "%20")}"
  end

  def enqueue(job) = store(job)

  def enqueue_at(job, timestamp) = store(job, run_at: (timestamp * 1000).ceil)

  # Rails 7.2 asks the adapter for this default.
  def enqueue_after_transaction_commit? = true

  # Continuations ask this between their steps.
  def stopping?(*) = false

  private

  # Active Job runs lower numbers first, and TriageMQ runs higher ones first. The default is in the
  # middle of TriageMQ's range, so that other jobs can run before it or after it.
  def priority(job)
    number = job.priority || 0
    return 128 - number if number.is_a?(Integer) && number.between?(-127, 128)

    raise ArgumentError, "the priority must be an integer from -127 to 128, not #{number.inspect}"
  end

  # Tries the nodes in turn. The idempotency key makes a repeated request harmless. It cannot be
  # the job's ID, because retry_on enqueues that ID again.
  def store(job, **options)
    body = JSON.generate({ queue: job.queue_name, type: job.class.name, id: job.job_id, args: job.serialize,
                           priority: priority(job), idempotency_key: SecureRandom.uuid, **options })
    deadline = now + RETRY_SECONDS
    @nodes.shuffle.cycle do |node|
      status, text = post(node, body)
      return job.provider_job_id = job.job_id if [200, 201].include?(status)
      raise Error, "TriageMQ refused the job: #{status} #{text}" if status < 500
      raise Error, "TriageMQ did not confirm the job: #{text}" if now > deadline

      sleep 0.1
    end
  end

  def post(node, body)
    request = Net::HTTP::Post.new(@path, "Content-Type" => "application/json")
    request.basic_auth(*[node.user, node.password].map { |part| URI::RFC2396_Parser.new.unescape(part.to_s) })
    response = Net::HTTP.start(node.hostname, node.port, use_ssl: node.scheme == "https", **TIMEOUTS) do |http|
      http.request(request, body)
    end
    [response.code.to_i, response.body]
  rescue *NETWORK_ERRORS => error
    [503, error.message]
  end

  def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
end

# An adapter that inserts jobs into the table triagemq_outbox, in the current transaction of the
# primary database. "triagemq outbox relay" publishes them, so the adapter needs no URL.
class TriagemqOutboxAdapter < TriagemqAdapter
  INSERT = "INSERT INTO triagemq_outbox (queue, type, message_id, body, priority, headers) VALUES (?)".freeze

  def initialize; end

  def enqueue_after_transaction_commit? = false

  private

  def store(job, run_at: nil)
    headers = run_at && JSON.generate({ "x-run-at" => run_at })
    insert([job.queue_name, job.class.name, job.job_id, JSON.generate(job.serialize), priority(job), headers])
    job.provider_job_id = job.job_id
  end

  def insert(values)
    ActiveRecord::Base.connection_pool.with_connection do |connection|
      connection.execute(ActiveRecord::Base.sanitize_sql_array([INSERT, values]))
    end
  rescue ActiveRecord::TransactionRollbackError
    raise # Active Record must see that the database has ended the transaction.
  rescue StandardError => error
    raise Error, "the outbox did not store the job: #{error.message}"
  end
end
