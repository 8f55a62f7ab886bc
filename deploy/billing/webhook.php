<?php

/**
 * Receives the webhooks of Palisade: put it where your web server runs PHP, with config.php beside it or one folder above.
 *
 * An id is written down after the work is done. If the work fails or the machine dies in between, the message comes again.
 */

$config = require is_file(__DIR__ . '/config.php') ? __DIR__ . '/config.php' : dirname(__DIR__) . '/config.php';

$answer = static function (int $status, string $text): void {
    http_response_code($status);
    exit($text . "\n");
};

$id = $_SERVER['HTTP_WEBHOOK_ID'] ?? '';
$stamp = $_SERVER['HTTP_WEBHOOK_TIMESTAMP'] ?? '';
$body = (string) file_get_contents('php://input');
$key = base64_decode(preg_replace('/^whsec_/', '', trim($config['webhook_secret'])), true);
if (!$key) {
    $answer(500, 'webhook_secret in config.php is missing');
}
$want = 'v1,' . base64_encode(hash_hmac('sha256', "$id.$stamp.$body", $key, true));
$signatures = explode(' ', $_SERVER['HTTP_WEBHOOK_SIGNATURE'] ?? '');
if (!array_filter($signatures, static fn (string $one): bool => hash_equals($want, $one))) {
    $answer(401, 'the signature is not right');
}
if (abs(time() - (int) $stamp) > 300) {
    $answer(401, 'the request is old, or a clock is wrong');
}

// One request at a time, so that a message that comes twice at once is handled once.
$done = fopen($config['webhook_done'] ?? sys_get_temp_dir() . '/palisade-webhooks-' . md5(__DIR__), 'c+');
if (!$done || !flock($done, LOCK_EX)) {
    $answer(500, 'the file with the ids that are done cannot be written');
}
$ids = array_filter(explode("\n", (string) stream_get_contents($done)));
if (in_array($id, $ids, true)) {
    $answer(200, 'done before');
}
try {
    foreach (json_decode($body, true)['events'] ?? [] as $event) {
        $config['on_event']($event);
    }
} catch (Throwable $e) {
    error_log('Palisade: webhook ' . $id . ': ' . $e->getMessage());
    $answer(500, 'not done; send it again');
}
$ids[] = $id;
rewind($done);
ftruncate($done, 0);
fwrite($done, implode("\n", array_slice($ids, -10000)) . "\n");
fflush($done);
$answer(200, 'done');
