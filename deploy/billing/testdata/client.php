<?php

// Calls one method of the client and prints what it returns, or the code of the error.
//
//     php client.php CONFIG METHOD ARGUMENTS, the first and the last as JSON

require __DIR__ . '/../Palisade.php';
[, $config, $method, $arguments] = $argv;
try {
    $result = (new Palisade(json_decode($config, true)))->$method(...json_decode($arguments, true));
    echo json_encode($result instanceof Traversable ? iterator_to_array($result) : $result);
} catch (PalisadeError $e) {
    echo json_encode(['status' => $e->status, 'problem' => $e->problem, 'again' => $e->again, 'message' => $e->getMessage()]);
}
