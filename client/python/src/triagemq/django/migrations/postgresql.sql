CREATE TABLE IF NOT EXISTS triagemq_outbox (
    id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    queue      varchar(255) COLLATE "C" NOT NULL,
    type       varchar(255) NOT NULL,
    body       text NOT NULL DEFAULT '{}',
    message_id varchar(255),
    priority   smallint NOT NULL DEFAULT 0 CHECK (priority BETWEEN 0 AND 255),
    job_key    varchar(255),
    expiry_ms  bigint CHECK (expiry_ms > 0),
    headers    text,
    -- The database and the relay set the remaining columns.
    batch      text GENERATED ALWAYS AS (headers::json ->> 'x-batch') STORED,
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    state      varchar(8) NOT NULL DEFAULT 'new',
    producer   varchar(32),
    seq        bigint,
    retry_at   timestamptz,
    error      text
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

CREATE INDEX IF NOT EXISTS triagemq_outbox_state ON triagemq_outbox (state, queue, id);

CREATE INDEX IF NOT EXISTS triagemq_outbox_retry ON triagemq_outbox (retry_at)
    WHERE state IN ('waiting', 'failed');

CREATE INDEX IF NOT EXISTS triagemq_outbox_batch ON triagemq_outbox (batch)
    WHERE batch IS NOT NULL;
