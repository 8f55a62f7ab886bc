<?php

// Shows which VM each order has, and what the next cron job would block. It changes nothing.
//
//     php modules/Palisade/check.php

if (PHP_SAPI !== 'cli') {
    exit('Run this file on the command line.');
}

require_once __DIR__ . '/../../load.php';
require_once __DIR__ . '/FossBillingOrders.php';

try {
    exit(PalisadeFossBillingOrders::module($di ?? include __DIR__ . '/../../di.php')->check());
} catch (PalisadeSetupError $e) {
    echo 'Palisade: ', $e->getMessage(), "\n";
    exit(1);
}
