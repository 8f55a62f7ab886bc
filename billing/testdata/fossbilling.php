<?php

// A stand-in for FOSSBilling: what it gives to a module, in a release with Box_Event or with a class for each event.
//
//     php fossbilling.php INSTALLATION box|typed EVENT ORDERS
//
// EVENT is for example OrderSuspend. ORDERS is JSON: for each order its product, status, the domain that the customer has typed, and the
// VM in its meta data. The event is about the first of them. It prints what goes to the log.

namespace Box\Mod\Order\Event {
    class OrderEvent
    {
        public function __construct(public readonly int $orderId)
        {
        }
    }

    final class AfterAdminOrderSuspendEvent extends OrderEvent
    {
    }

    final class AfterAdminOrderUnsuspendEvent extends OrderEvent
    {
    }

    final class AfterAdminOrderRenewEvent extends OrderEvent
    {
    }

    final class AfterAdminOrderCancelEvent extends OrderEvent
    {
    }
}

namespace Box\Mod\Cron\Event {
    final class AfterAdminCronRunEvent
    {
    }
}

namespace {
    final class Box_Event
    {
        public function __construct(private $di, private array $parameters)
        {
        }

        public function getDi()
        {
            return $this->di;
        }

        public function getParameters(): array
        {
            return $this->parameters;
        }
    }

    /** It has only a level that all releases have. */
    final class Log
    {
        public function alert(string $text): void
        {
            echo $text, "\n";
        }
    }

    [, $installation, $release, $event, $orders] = $argv;
    $pdo = new PDO('sqlite::memory:', null, null, [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION]);
    $pdo->exec('CREATE TABLE client_order (id INTEGER PRIMARY KEY, client_id, product_id INTEGER, status, reason, config);
        CREATE TABLE client_order_meta (id INTEGER PRIMARY KEY, client_order_id INTEGER, name, value)');
    foreach (json_decode($orders, true) as [$product, $status, $domain, $vm]) {
        $pdo->prepare('INSERT INTO client_order VALUES (NULL, 7, ?, ?, NULL, ?)')
            ->execute([$product, $status, json_encode(['domain' => $domain, 'vmid' => $domain])]);
        $pdo->prepare("INSERT INTO client_order_meta VALUES (NULL, ?, 'vmid', ?)")->execute([$pdo->lastInsertId(), $vm]);
    }
    $di = ['pdo' => $pdo, 'logger' => new Log()];
    if ($event === 'check') {
        touch("$installation/load.php");
        require "$installation/modules/Palisade/check.php";
    }
    require "$installation/modules/Palisade/Service.php";
    $service = new Box\Mod\Palisade\Service();
    if ($release === 'box') {
        $service::{"onAfterAdmin$event"}(new Box_Event($di, ['id' => 1]));
        exit;
    }
    $service->setDi($di);
    $class = 'Box\Mod\\' . ($event === 'CronRun' ? 'Cron' : 'Order') . "\\Event\\AfterAdmin{$event}Event";
    foreach ((new ReflectionClass($service))->getMethods(ReflectionMethod::IS_PUBLIC) as $method) {
        $listens = $method->getAttributes('Symfony\Component\EventDispatcher\Attribute\AsEventListener') !== [];
        if ($listens && $method->getParameters()[0]->getType()->getName() === $class) {
            $method->invoke($service, new $class(1));
        }
    }
}
