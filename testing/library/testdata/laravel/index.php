<?php

use Illuminate\Queue\Events\JobQueued;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;

require __DIR__.'/app.php';

Event::listen(fn (JobQueued $event) => print($event->id));
$query = $_GET + array_fill_keys(['queue', 'delay', 'transaction', 'timeout', 'backoff'], null);
try {
    if ($query['transaction']) {
        DB::beginTransaction();
    }
    ShopJob::dispatch($query['name'], $query['timeout'], $query['backoff'])
        ->onQueue($query['queue'])
        ->delay($query['delay'] ? now()->addSeconds((int) $query['delay']) : null);
    match ($query['transaction']) {
        'commit' => DB::commit(),
        'rollback' => DB::rollBack(),
        'crash' => DB::getPdo()->commit(),
        null => null,
    };
} catch (RuntimeException $e) {
    http_response_code(500);
    echo $e->getMessage();
}
