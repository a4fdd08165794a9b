<?php

// A small Laravel application. frameworks_ha_test.go describes its route and its job.

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Bootstrap\LoadConfiguration;

require 'Illuminate/autoload.php';
require 'GuzzleHttp/autoload.php';
require 'PhpAmqpLib/autoload.php';
foreach (glob(__DIR__.'/app/Queue/*.php') as $file) {
    require $file;
}

class ShopJob implements Illuminate\Contracts\Queue\ShouldQueue
{
    use Illuminate\Bus\Queueable;
    use Illuminate\Foundation\Bus\Dispatchable;
    use Illuminate\Queue\InteractsWithQueue;

    public function __construct(public string $name, public ?int $timeout, public ?int $backoff)
    {
    }

    public function handle(): void
    {
        file_put_contents("$this->name.runs", '.', FILE_APPEND);
        while (file_exists("$this->name.hold")) {
            usleep(20_000);
        }
        if (file_exists("$this->name.fail")) {
            throw new RuntimeException('the printer is on fire');
        }
    }
}

$app = new Illuminate\Foundation\Application(__DIR__);
$app->singleton(Kernel::class, Illuminate\Foundation\Console\Kernel::class);
$app->singleton(ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$app->afterBootstrapping(LoadConfiguration::class, fn () => config([
    'cache.default' => 'array',
    'cache.stores.array' => ['driver' => 'array'],
    'database.default' => env('DATABASE_URL') ? 'server' : 'sqlite',
    'database.connections.server' => ['url' => env('DATABASE_URL')],
    'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => __DIR__.'/shop.sqlite3'],
    'logging.default' => 'errorlog',
    'logging.channels.errorlog' => ['driver' => 'errorlog'],
]));
$kernel = $app->make(Kernel::class);
$kernel->bootstrap();

return $kernel;
