<?php

// A stand-in for FOSSBilling: what it gives to a module.
//
//     php fossbilling.php INSTALLATION EVENT ORDERS
//
// EVENT is for example OrderSuspend. ORDERS is JSON: for each order its product, status, the domain that the customer has typed, and the
// VM in its meta data, where its server is "kvm2". The event is about the first of them. It prints what goes to the log.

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

[, $installation, $event, $orders] = $argv;
$pdo = new PDO('sqlite::memory:', null, null, [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION]);
$pdo->exec('CREATE TABLE client_order (id INTEGER PRIMARY KEY, client_id, product_id INTEGER, status, reason, config);
    CREATE TABLE client_order_meta (id INTEGER PRIMARY KEY, client_order_id INTEGER, name, value)');
foreach (json_decode($orders, true) as [$product, $status, $domain, $vm]) {
    $pdo->prepare('INSERT INTO client_order VALUES (NULL, 7, ?, ?, NULL, ?)')
        ->execute([$product, $status, json_encode(['domain' => $domain, 'vmid' => $domain])]);
    $pdo->prepare("INSERT INTO client_order_meta VALUES (NULL, ?, 'vmid', ?)")->execute([$pdo->lastInsertId(), $vm]);
}
$pdo->exec("INSERT INTO client_order_meta SELECT NULL, id, 'server', 'kvm2' FROM client_order");
$pdo->exec("CREATE TABLE client (id INTEGER PRIMARY KEY, company, first_name, last_name, email, lang);
    INSERT INTO client VALUES (7, NULL, 'Client', 'Seven', 'seven@example.net', 'de_DE')");
$di = ['pdo' => $pdo, 'logger' => new Log()];
if (is_file("$installation/test.php")) { // changes the database or $di
    require "$installation/test.php";
}
if ($event === 'check') {
    touch("$installation/load.php");
    require "$installation/modules/Palisade/check.php";
}
require "$installation/modules/Palisade/Service.php";
Box\Mod\Palisade\Service::{"onAfterAdmin$event"}(new Box_Event($di, ['id' => 1]));
