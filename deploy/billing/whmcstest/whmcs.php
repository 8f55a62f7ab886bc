<?php

// A stand-in for WHMCS: it calls the module of the panel and the hooks in the order that its documentation gives, and keeps services in
// tables with the documented columns. It prints what goes to the activity log.
//
//     php whmcs.php DATABASE INSTALLATION create|suspend|unsuspend|terminate|changePackage|edit|status|usage|cron|daily [SERVICE [NAME=VALUE ...]]
//
// SERVICE is the domain that the customer has typed. With create, the options are client, product, server, ip, ips, and vmid for the custom field,
// which has the domain by default. Product 1 has that field for admins only, 2 on the order form, and 3 does not have it. With the other
// actions, addon=1 acts on an add-on of the service. Without an action, the file only does what init.php does.
//
// edit changes the options ip, ips and status in the database, and calls no hook.
//
// changePackage takes the option product. usage prints a service's bandwidth usage, after setting its date to the option lastupdate. daily
// is the daily cron job on a month's last day: the panel's module writes its own usage, and overage billing prints what it finds.

namespace WHMCS\Cron\Task {
    final class UpdateServerUsage
    {
        public function run(\PDO $pdo): void
        {
            $pdo->prepare('UPDATE tblhosting SET bwusage = 777, lastupdate = ?')->execute([date('Y-m-d H:i:s')]);
        }
    }

    final class OverageBilling
    {
        public function run(\PDO $pdo): void
        {
            foreach ($pdo->query("SELECT domain, bwusage FROM tblhosting WHERE domainstatus IN ('Active', 'Suspended')") as $service) {
                echo "{$service['domain']} is billed for {$service['bwusage']} MB\n";
            }
        }
    }
}

namespace WHMCS\Database {
    final class Capsule
    {
        public static \PDO $pdo;

        public static function connection(): self
        {
            return new self();
        }

        public function getPdo(): \PDO
        {
            return self::$pdo;
        }
    }
}

namespace {
    use WHMCS\Database\Capsule;

    const WHMCS = true;
    $hooks = [];

    function add_hook(string $name, int $priority, callable $do): void
    {
        $GLOBALS['hooks'][$name][$priority][] = $do;
    }

    function logActivity(string $text): void
    {
        echo $text, "\n";
    }

    function run_hooks(string $name, array $vars): void
    {
        ksort($GLOBALS['hooks'][$name]);
        foreach ($GLOBALS['hooks'][$name] ?? [] as $all) {
            foreach ($all as $do) {
                $do($vars);
            }
        }
    }

    /** The module of the panel, which answers "success" or an error text. */
    function panel(string $function, array $params): string
    {
        return $params['domain'] === 'broken' ? "$function: the panel does not answer" : 'success';
    }

    [, $database, $installation, $action] = $arguments ?? $argv;
    Capsule::$pdo = $pdo = new PDO('sqlite:' . $database, null, null, [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION, PDO::ATTR_TIMEOUT => 10]);
    $pdo->exec('CREATE TABLE IF NOT EXISTS tblproducts (id INTEGER PRIMARY KEY, servertype TEXT);
        CREATE TABLE IF NOT EXISTS tblhosting (id INTEGER PRIMARY KEY, userid INTEGER, packageid INTEGER, domain TEXT, dedicatedip TEXT,
            assignedips TEXT, domainstatus TEXT, server INTEGER, bwusage INTEGER DEFAULT 0, lastupdate TEXT);
        CREATE TABLE IF NOT EXISTS tblcustomfields (id INTEGER PRIMARY KEY, type TEXT, relid INTEGER, fieldname TEXT, adminonly TEXT, showorder TEXT);
        CREATE TABLE IF NOT EXISTS tblcustomfieldsvalues (id INTEGER PRIMARY KEY, fieldid INTEGER, relid INTEGER, value TEXT)');
    require $installation . '/includes/hooks/palisade.php';
    if ($action === '') {
        return;
    }
    if ($action === 'cron') {
        run_hooks('AfterCronJob', []);
        exit;
    }
    if ($action === 'daily') {
        foreach ([new WHMCS\Cron\Task\UpdateServerUsage(), new WHMCS\Cron\Task\OverageBilling()] as $task) {
            run_hooks('PreAutomationTask', ['task' => $task]);
            $task->run($pdo);
        }
        run_hooks('DailyCronJob', []);
        exit;
    }
    $domain = $argv[4];
    parse_str(implode('&', array_slice($argv, 5)), $options);
    $edits = array_intersect_key($options, ['ip' => 1, 'ips' => 1, 'status' => 1]);
    $options += ['client' => 42, 'product' => 1, 'ip' => '', 'ips' => '', 'vmid' => $domain, 'addon' => 0, 'server' => 1];
    if ($action === 'create') {
        $pdo->exec("INSERT OR IGNORE INTO tblproducts VALUES (1, 'panel'), (2, 'panel'), (3, 'panel');
            INSERT OR IGNORE INTO tblcustomfields VALUES (1, 'product', 1, 'vmid|VM', 'on', ''), (2, 'product', 2, 'vmid', '', 'on')");
        $pdo->prepare("INSERT INTO tblhosting (userid, packageid, domain, dedicatedip, assignedips, server, domainstatus)
            VALUES (?, ?, ?, ?, ?, ?, 'Pending')")
            ->execute([$options['client'], $options['product'], $domain, $options['ip'], $options['ips'], $options['server']]);
        $pdo->prepare('INSERT INTO tblcustomfieldsvalues (fieldid, relid, value) SELECT id, ?, ? FROM tblcustomfields WHERE relid = ?')
            ->execute([$pdo->lastInsertId(), $options['vmid'], $options['product']]);
    }
    $find = $pdo->prepare('SELECT * FROM tblhosting WHERE domain = ? ORDER BY id DESC');
    $find->execute([$domain]);
    $service = $find->fetch(PDO::FETCH_ASSOC);
    $find->closeCursor(); // ends the read lock: SQLite does not wait if two readers both want to write, and refuses one at once
    if ($action === 'status') {
        exit($service['domainstatus']);
    }
    if ($action === 'edit') {
        $edits += ['ip' => $service['dedicatedip'], 'ips' => $service['assignedips'], 'status' => $service['domainstatus']];
        $pdo->prepare('UPDATE tblhosting SET dedicatedip = :ip, assignedips = :ips, domainstatus = :status WHERE id = :id')
            ->execute($edits + ['id' => $service['id']]);
        exit;
    }
    if ($action === 'usage') {
        $pdo->prepare('UPDATE tblhosting SET lastupdate = ? WHERE id = ?')
            ->execute([$options['lastupdate'] ?? $service['lastupdate'], $service['id']]);
        exit((string) $service['bwusage']);
    }
    if ($action === 'changePackage') {
        $service['packageid'] = $options['product'];
        $pdo->prepare('UPDATE tblhosting SET packageid = ? WHERE id = ?')->execute([$service['packageid'], $service['id']]);
    }
    $params = [
        'serviceid' => $service['id'], 'userid' => $service['userid'], 'moduletype' => 'panel', 'domain' => $domain,
        'pid' => $service['packageid'], 'addonId' => (int) $options['addon'], 'customfields' => ['vmid' => ''], // WHMCS gives empty ones, too
        'model' => (object) ['dedicatedip' => $service['dedicatedip']], 'suspendreason' => 'Overdue on Payment',
    ];
    $result = panel(ucfirst($action) . 'Account', $params);
    if ($result !== 'success') {
        echo $result, "\n";
        exit(1); // neither the status nor the hook follows
    }
    $status = ['create' => 'Active', 'suspend' => 'Suspended', 'unsuspend' => 'Active', 'terminate' => 'Terminated'][$action] ?? null;
    if ($status !== null && !$options['addon']) {
        $pdo->prepare('UPDATE tblhosting SET domainstatus = ? WHERE id = ?')->execute([$status, $service['id']]);
    }
    run_hooks('AfterModule' . ucfirst($action), ['params' => $params]);
}
