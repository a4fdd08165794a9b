<?php

namespace App\Queue;

use Illuminate\Queue\Connectors\ConnectorInterface;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\ServiceProvider;

/** Registers the queue driver "triagemq". */
class TriagemqProvider extends ServiceProvider implements ConnectorInterface
{
    public function boot(): void
    {
        Queue::extend('triagemq', fn () => $this);
        Queue::exceptionOccurred(function (JobExceptionOccurred $event): void {
            if ($event->job instanceof TriagemqJob) {
                $event->job->error = $event->exception;
            }
        });
    }

    public function connect(array $config): TriagemqQueue
    {
        return new TriagemqQueue($config + ['vhost' => '/', 'after_commit' => false, 'outbox' => false]);
    }
}
