CREATE TABLE IF NOT EXISTS triagemq_outbox (
    id         bigint AUTO_INCREMENT PRIMARY KEY,
    queue      varchar(255) NOT NULL,
    type       varchar(255) NOT NULL,
    body       longtext NOT NULL DEFAULT ('{}'),
    message_id varchar(255),
    priority   smallint NOT NULL DEFAULT 0 CHECK (priority BETWEEN 0 AND 255),
    job_key    varchar(255),
    expiry_ms  bigint CHECK (expiry_ms > 0),
    headers    mediumtext CHECK (json_valid(headers)),
    -- The database and the relay set the remaining columns.
    batch      varchar(255) AS (json_unquote(json_extract(headers, '$."x-batch"'))) STORED,
    created_at datetime(6) NOT NULL DEFAULT (utc_timestamp(6)),
    state      varchar(8) NOT NULL DEFAULT 'new',
    producer   varchar(32),
    seq        bigint,
    retry_at   datetime(6),
    error      text,
    INDEX by_state (state, queue, id),
    INDEX by_retry (state, retry_at),
    INDEX by_batch (batch)
) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
