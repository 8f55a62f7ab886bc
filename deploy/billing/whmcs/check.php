<?php

// Shows which VM each service has, and what the next cron job would block. It changes nothing.
//
//     php includes/palisade/check.php

if (PHP_SAPI !== 'cli') {
    exit('Run this file on the command line.');
}

require_once __DIR__ . '/../../init.php';
require_once __DIR__ . '/WhmcsServices.php';

try {
    exit(PalisadeWhmcsServices::module()->check());
} catch (PalisadeSetupError $e) {
    echo 'Palisade: ', $e->getMessage(), "\n";
    exit(1);
}
