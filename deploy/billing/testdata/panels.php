<?php

// Runs the cron job of an installed module on the database "shop" in MariaDB, and prints what goes to the log.
//
//     php panels.php FOLDER SOCKET

namespace WHMCS\Database {
    final class Capsule
    {
        public static function connection(): self
        {
            return new self();
        }

        public function getPdo(): \PDO
        {
            return $GLOBALS['pdo'];
        }
    }
}

namespace {
    function logActivity(string $text): void
    {
        echo $text, "\n";
    }

    final class Log
    {
        public function alert(string $text): void
        {
            logActivity($text);
        }
    }

    [, $folder, $socket] = $argv;
    $pdo = new PDO("mysql:unix_socket=$socket;dbname=shop", 'root');
    try {
        if (is_file("$folder/WhmcsServices.php")) {
            require "$folder/WhmcsServices.php";
            PalisadeWhmcsServices::module()->sync();
        } else {
            require "$folder/FossBillingOrders.php";
            PalisadeFossBillingOrders::module(['pdo' => $pdo, 'logger' => new Log()])->sync();
        }
    } catch (PalisadeSetupError $e) {
        logActivity($e->getMessage());
    }
}
