<?php

return [
    'default' => 'triagemq',
    'connections' => [
        'triagemq' => [
            'driver' => 'triagemq',
            'url' => env('TRIAGEMQ_URL'),
            'amqp' => env('TRIAGEMQ_AMQP'),
            'vhost' => '/',
            'queue' => 'laravel',
            'after_commit' => true,
            'outbox' => env('QUEUE_OUTBOX', false),
        ],
    ],
    'failed' => ['driver' => 'database-uuids', 'database' => 'sqlite', 'table' => 'failed_jobs'],
];
