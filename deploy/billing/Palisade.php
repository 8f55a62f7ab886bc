<?php

/**
 * A client of Palisade for billing systems. It needs PHP 7.4 or later with curl, and no other file.
 *
 *     $palisade = new Palisade([
 *         'servers' => ['https://192.0.2.1:8440', 'https://192.0.2.2:8440'],
 *         'token'   => '...',                       // of the scope billing
 *         'ca'      => '/etc/palisade/fleet.pem',   // "palisade keys ca show --pem" prints it
 *     ]);
 *     $palisade->suspend('pve-101', ['by' => 'id', 'owner' => '42', 'note' => 'invoice 17']);
 *     $palisade->unsuspend('pve-101', ['by' => 'id']);
 *
 * All methods throw a PalisadeError unless the fleet has done what was asked.
 */
final class Palisade
{
    /** Seconds that one call may take, with all its attempts at all nodes. */
    private const TIMEOUT = 15.0;

    /** @var string[] */
    private array $servers;
    private string $token;
    private string $ca;
    private string $reason;
    private float $timeout;
    /** When all calls of this client must have ended, as in microtime(true). */
    private float $until;
    /** The index of the node that answered last. */
    private int $current = 0;

    /**
     * @param array{servers: string[], token: string, ca?: string, reason?: string, timeout?: float, until?: float} $config
     */
    public function __construct(array $config)
    {
        $this->servers = array_map(static fn ($url) => rtrim($url, '/'), array_values((array) ($config['servers'] ?? [])));
        $this->token = trim((string) ($config['token'] ?? ''));
        $this->ca = (string) ($config['ca'] ?? '');
        $this->reason = (string) ($config['reason'] ?? 'unpaid');
        $this->timeout = (float) ($config['timeout'] ?? self::TIMEOUT);
        $this->until = (float) ($config['until'] ?? INF);
        if ($this->servers === [] || $this->token === '') {
            throw new InvalidArgumentException('Palisade: give "servers" and "token"');
        }
    }

    /**
     * Blocks a VM, and waits until its node enforces that. If the node does not, the block stays, and the problem is "not_cut_off".
     *
     * @param array{by?: string, owner?: string, account?: bool, kind?: string, note?: string, ends_at?: string, duration?: string, key?: string} $options
     *     by, owner: see vm().
     *     account: $vm is an account, and all its VMs are blocked.
     *     kind: "redirect" shows visitors the page that says what is due; "drop" cuts the VM off.
     *     key: the same request with the same key has one effect for a day.
     *
     * @return array the block. "warning" says if something may not be as it was meant
     */
    public function suspend(string $vm, array $options = []): array
    {
        $end = $this->deadline();
        $body = array_intersect_key($options, array_flip(['kind', 'note', 'ends_at', 'duration']));
        $body += ['target' => $this->target($vm, $options, $end), 'reason' => $this->reason];
        $json = json_encode($body, JSON_INVALID_UTF8_SUBSTITUTE); // old databases have text that is not UTF-8
        $block = $this->call($end, 'POST', '/v1/blocks', $this->waiting(), $json, $options['key'] ?? null);
        if (!empty($block['not_cut_off'])) {
            $vms = implode('; ', array_map([self::class, 'notCutOff'], $block['not_cut_off']));

            throw new PalisadeError("block {$block['id']} is stored, but $vms", 202, 'not_cut_off', false);
        }

        return $block;
    }

    /** Describes an element of "not_cut_off" for people. */
    public static function notCutOff(array $vm): string
    {
        return (($vm['name'] ?? '') ?: $vm['vm']) . " is not cut off yet: it runs on {$vm['node']}; {$vm['why']}";
    }

    /**
     * Lifts what this caller has blocked on a VM, or with "account" on an account. Blocks for other reasons stay.
     *
     * @return array[] the blocks that were lifted. "still_blocked" in one names what else stops the VM
     */
    public function unsuspend(string $vm, array $options = []): array
    {
        $end = $this->deadline();
        $query = $this->target($vm, $options, $end) + ['reason' => $this->reason, 'actor' => 'me'] + $this->waiting();
        try {
            return $this->call($end, 'DELETE', '/v1/blocks', $query, null, $options['key'] ?? null)['items'];
        } catch (PalisadeError $e) {
            if ($e->problem === 'not_found') { // it is not blocked; a VM that does not exist has another code
                return [];
            }
            throw $e;
        }
    }

    /**
     * Blocks exactly these VMs and accounts, and lifts the others that this caller has blocked. It repairs what an outage, a restored
     * database or a reinstalled VM has undone.
     *
     * @param iterable<string|string[]> $names ids, names or addresses of VMs, or accounts. Or pairs of a VM and its owner, which need "by"
     * @param array{by?: string, names?: string, kind?: string, note?: string, ends_at?: string, duration?: string, allow_lifting?: int, dry_run?: bool} $options
     *     by: "id", "name" or "address": all names are VMs, and nothing but this. Without it, a name that can mean two things is refused.
     *     allow_lifting: so many may be lifted even if that is more than half. Without it, that is refused.
     *
     * @return array the numbers of "blocked", "lifted", "changed", "kept" and "refused", and "results" with the reasons of refusals.
     *     "not_cut_off" has the VMs whose nodes do not enforce their blocks
     */
    public function sync(iterable $names, array $options = []): array
    {
        // As a table with quotation marks, so that no name is taken for a header, a comment or two columns.
        $table = "\"vm\",\"owner\"\n";
        $quoted = static fn ($cell): string => '"' . str_replace(["\r", "\n", '"'], [' ', ' ', '""'], (string) $cell) . '"';
        foreach ($names as $name) {
            $table .= implode(',', array_map($quoted, is_array($name) ? $name : [$name, ''])) . "\n";
            $options += is_array($name) ? ['owner_column' => 'owner'] : [];
        }
        if (isset($options['dry_run'])) {
            $options['dry_run'] = $options['dry_run'] ? 'true' : 'false';
        }
        $query = ['column' => 'vm'] + $options + $this->waiting();
        $headers = ['Content-Type' => 'text/plain'];

        return $this->call($this->deadline(), 'PUT', '/v1/sync/' . rawurlencode($this->reason), $query, $table, null, $headers);
    }

    /**
     * Reports the states of services. The fleet blocks the VMs of suspended ones and unblocks those of active ones, as
     * docs/reference/billing-api.md describes.
     *
     * @param iterable<array{id: int|string, client?: int|string, vm?: string, state: string, note?: string, error?: string, addresses?: string[]}> $services
     *     state: "active", "suspended", "ended" or "unmanaged".
     *     addresses: without the key they stay, and [] removes them.
     * @param array{queried_at: float, by: string, complete?: bool, set_owners?: bool, kind?: string, keep_debtors_blocked?: bool, allow_lifting?: int, dry_run?: bool} $options
     *     queried_at: microtime(true) from just before you read the services.
     *     complete: these are all active and suspended services.
     *     set_owners: true makes the client of each service the owner of its VM. With "by" => "name", an admin
     *         must trust the token's names; answers then have "trusts_names".
     *
     * @return array as for sync(), and "services" with each "problem", "missing" with the ids that you have left out, and "warnings"
     */
    public function reconcile(iterable $services, array $options): array
    {
        if (!is_numeric($options['queried_at'] ?? null)) {
            throw new InvalidArgumentException('Palisade: give "queried_at", the microtime(true) from before you read the services');
        }
        $fields = array_flip(['id', 'client', 'vm', 'state', 'note', 'error']);
        $lines = '';
        foreach ($services as $service) {
            $values = array_filter(array_map('strval', array_intersect_key($service, $fields)), 'strlen');
            if (is_array($service['addresses'] ?? null)) {
                $values['addresses'] = array_map('strval', array_values($service['addresses']));
            }
            $lines .= json_encode($values, JSON_INVALID_UTF8_SUBSTITUTE) . "\n";
        }
        $options['queried_at'] = DateTime::createFromFormat('U.u', sprintf('%.6F', $options['queried_at']))->format('Y-m-d\TH:i:s.u\Z');
        $query = array_map(static fn ($value) => is_bool($value) ? json_encode($value) : $value, $options) + $this->waiting();

        return $this->call($this->deadline(), 'POST', '/v1/billing/services', $query, $lines, null, ['Content-Type' => 'application/x-ndjson']);
    }

    /**
     * Sets the contact data of clients whose services reconcile() has reported. A missing field stays, and an empty one is cleared. Each
     * 500 clients have their own timeout.
     *
     * @param array<array{account: int|string, name?: ?string, email?: ?string, language?: ?string}> $clients
     *
     * @return array the number of "changed" accounts, and "problems", each with its "account" and "problem"
     */
    public function setContacts(array $clients): array
    {
        $fields = array_flip(['account', 'name', 'email', 'language']);
        $shorten = static fn ($value): string => substr((string) $value, 0, 800); // one client must not make the request too large
        $total = ['changed' => 0, 'problems' => []];
        foreach (array_chunk($clients, 500) as $chunk) {
            $items = array_map(static fn (array $client): array => array_map($shorten, array_intersect_key($client, $fields)), $chunk);
            $json = json_encode(['items' => $items], JSON_INVALID_UTF8_SUBSTITUTE | JSON_UNESCAPED_UNICODE);
            $result = $this->call($this->deadline(), 'POST', '/v1/account-profiles', [], $json);
            $total['changed'] += $result['changed'];
            array_push($total['problems'], ...$result['problems']);
        }

        return $total;
    }

    /**
     * Returns exactly one VM. Otherwise the problem is "vm_not_found", "ambiguous_name" or "other_owner".
     *
     * @param array{by?: string, owner?: string} $options
     *     by: $name is the VM's "id", "name" or "address", and nothing else. Without it, an address is an address, and other texts are an id
     *     or else a name.
     *     owner: the account to which the VM must belong, if it has an owner.
     */
    public function vm(string $name, array $options = []): array
    {
        return $this->exactly($name, $options, $this->deadline());
    }

    /**
     * Finds VMs by any part of their id, name, owner or address.
     *
     * @return array[]
     */
    public function find(string $text): array
    {
        return $this->all($this->deadline(), '/v1/vms', ['search' => $text]);
    }

    /**
     * Yields all VMs, with every change that was made before the call. Each page of 1,000 has its own timeout.
     *
     * @return iterable<array>
     */
    public function vms(): iterable
    {
        return $this->each('/v1/vms', ['consistency' => 'strong', 'limit' => 1000]);
    }

    /**
     * Changes a VM and returns it. If the VM has changed since it was read, the error has the status 412.
     *
     * @param array $vm as vm() or vms() has returned it
     * @param array{owner?: string, addresses?: string[]} $changes addresses need a token of the scope operator
     */
    public function updateVM(array $vm, array $changes): array
    {
        // The route resets the fields that a request leaves out.
        $body = $changes + ['addresses' => $vm['declared']] + array_intersect_key($vm, array_flip(['owner', 'do_not_block_until']));
        $path = '/v1/vms/' . str_replace('.', '%2E', rawurlencode($vm['id']));
        $headers = ['If-Match' => "\"{$vm['revision']}\""];

        return $this->call($this->deadline(), 'PUT', $path, [], json_encode($body, JSON_THROW_ON_ERROR), null, $headers);
    }

    /**
     * Returns the blocks that this caller has now, on one VM or on all.
     *
     * @return array[]
     */
    public function held(?string $vm = null): array
    {
        $end = $this->deadline();

        return $this->all($end, '/v1/blocks', ['reason' => $this->reason, 'actor' => 'me'] + ($vm === null ? [] : $this->target($vm, [], $end)));
    }

    /**
     * Sets the traffic quota of a VM, or with "account" of an account. What is used stays.
     *
     * @param array{bytes: int, counts?: string, day?: int, zone?: string, then?: string, bits_per_second?: int} $terms
     *     see docs/guides/quotas.md
     * @param array{by?: string, owner?: string, account?: bool, key?: string, tag?: string, revision?: int} $options as for suspend(), and:
     *     tag: your own mark. The quota shows it to this token, until somebody else changes the terms.
     *     revision: if the quota has another one, the error has the status 412.
     *
     * @return array the quota. Its "period" has "used" and "allowed" in bytes, and "incomplete" with the reasons why traffic may be missing
     */
    public function setQuota(string $vm, array $terms, array $options = []): array
    {
        return $this->onQuota('PUT', $vm, '', $terms, $options);
    }

    /** Returns a quota as setQuota() does. Without one, the problem is "not_found". */
    public function quota(string $vm, array $options = []): array
    {
        return $this->onQuota('GET', $vm, '', null, $options);
    }

    /** Returns all quotas, by "vm:" and the id of the VM, or "account:" and the account. */
    public function quotas(): array
    {
        return array_column($this->call($this->deadline(), 'GET', '/v1/quotas')['items'], null, 'id');
    }

    /** Adds traffic to the present period, only once for each reference, such as the number of the order. A limit ends within seconds. */
    public function addTraffic(string $vm, int $bytes, string $reference, array $options = []): array
    {
        return $this->onQuota('POST', $vm, '/additions', ['bytes' => $bytes, 'reference' => $reference], $options);
    }

    /** Begins a new period of a quota now. */
    public function resetQuota(string $vm, array $options = []): array
    {
        return $this->onQuota('POST', $vm, '/reset', null, $options);
    }

    /** Removes a quota, and the block that it has made. The option "revision" is as for setQuota(). */
    public function removeQuota(string $vm, array $options = []): array
    {
        return $this->onQuota('DELETE', $vm, '', null, $options);
    }

    /** Returns the last 13 periods of a quota, the present one first, each with its "days". */
    public function periods(string $vm, array $options = []): array
    {
        return $this->onQuota('GET', $vm, '/periods', null, $options)['items'];
    }

    /**
     * Returns the traffic of a calendar month (UTC), such as "2026-11"; by default that of the present one.
     *
     * @return array "items" has "bytes_in" and "bytes_out" for each "vm" and "account". "incomplete" says why traffic may be missing
     */
    public function usage(?string $month = null): array
    {
        return $this->call($this->deadline(), 'GET', '/v1/traffic-usage', $month === null ? [] : ['month' => $month]);
    }

    /**
     * Yields the lines of the invoice, with "allowance", "used", "excess" and percentiles. Those of open periods still change.
     *
     * @param array{month?: string, account?: string} $filter month: the periods that begin in it; by default the present periods
     *
     * @return iterable<array>
     */
    public function invoice(array $filter = []): iterable
    {
        return $this->each('/v1/traffic-invoice', $filter + ['limit' => 200]);
    }

    /**
     * Yields the statements of closed periods and their corrections, by "number". Store the last number, and pass it as "after" the next
     * time. A restore can close a period again under a new number, so also store what you have charged for each "key", as the loop in
     * docs/reference/billing-api.md does. The bytes of a statement with "also_in_account" are in that of its account, too.
     *
     * @param array{after?: int, month?: string, account?: string} $filter
     *
     * @return iterable<array>
     */
    public function statements(array $filter = []): iterable
    {
        return $this->each('/v1/traffic-statements', $filter + ['limit' => 200]);
    }

    /** Returns the statement with a number. */
    public function statement(int $number): array
    {
        return $this->call($this->deadline(), 'GET', "/v1/traffic-statements/$number");
    }

    /**
     * Exempts a VM, or with "account" an account, from a block on all VMs. An admin must have allowed that for the block.
     *
     * @param array{by?: string, owner?: string, account?: bool, note?: string, duration?: string, key?: string} $options
     *
     * @return array the exception. Keep its "id" for endException()
     */
    public function addException(string $block, string $vm, array $options = []): array
    {
        $end = $this->deadline();
        $body = ['block' => $block] + $this->target($vm, $options, $end) + array_intersect_key($options, array_flip(['note', 'duration']));

        return $this->call($end, 'POST', '/v1/exceptions', [], json_encode($body, JSON_INVALID_UTF8_SUBSTITUTE), $options['key'] ?? null);
    }

    /** Ends an exception that this caller has made. */
    public function endException(string $id): array
    {
        return $this->call($this->deadline(), 'DELETE', '/v1/exceptions/' . rawurlencode($id));
    }

    /** Sends a request about the quota of a VM or an account. */
    private function onQuota(string $method, string $name, string $below, ?array $body, array $options): array
    {
        $end = $this->deadline();
        $target = $this->target($name, $options, $end);
        $path = '/v1/quotas/' . key($target) . ':' . rawurlencode(current($target)) . $below;
        $json = $body === null ? null : json_encode($body, JSON_INVALID_UTF8_SUBSTITUTE);
        $query = $method === 'PUT' ? array_intersect_key($options, ['tag' => true]) : [];
        $headers = isset($options['revision']) ? ['If-Match' => "\"{$options['revision']}\""] : [];

        return $this->call($end, $method, $path, $query, $json, $options['key'] ?? null, $headers);
    }

    /** Returns when a call that begins now must end. */
    private function deadline(): float
    {
        return min($this->until, microtime(true) + $this->timeout);
    }

    /** Returns the parameters with which a write waits for the nodes, for half of the time that one attempt has. */
    private function waiting(): array
    {
        return ['wait' => 'enforced', 'timeout' => (int) (1000 * min(30.0, max(0.5, $this->timeout / 8))) . 'ms'];
    }

    /** Returns what the API calls a VM or an account. */
    private function target(string $name, array $options, float $end): array
    {
        if (!empty($options['account'])) {
            return ['account' => $name];
        }
        if (!isset($options['by']) && !isset($options['owner']) && filter_var($name, FILTER_VALIDATE_IP) === false) {
            return ['vm' => $name];
        }

        return ['vm' => $this->exactly($name, $options, $end)['id']];
    }

    /** Does what vm() says. */
    private function exactly(string $name, array $options, float $end): array
    {
        $by = $options['by'] ?? (filter_var($name, FILTER_VALIDATE_IP) === false ? null : 'address');
        $found = $name === '' ? [] : $this->candidates($name, $by, $end);
        $owner = (string) ($options['owner'] ?? '');
        $allowed = array_values(array_filter($found, static fn (array $vm): bool => $owner === '' || in_array($vm['owner'], [$owner, ''], true)));
        $what = 'the ' . ($by ?? 'id or name') . " \"$name\"";
        if ($found === []) {
            throw new PalisadeError("no VM has $what", 404, 'vm_not_found', false);
        }
        if ($allowed === []) {
            throw new PalisadeError("VM {$found[0]['id']} belongs to account \"{$found[0]['owner']}\", not to \"$owner\"", 409, 'other_owner', false);
        }
        if (count($allowed) > 1) {
            throw new PalisadeError(count($allowed) . " VMs have $what", 409, 'ambiguous_name', false);
        }

        return $allowed[0];
    }

    /** Returns the VMs that have an id, a name or an address. */
    private function candidates(string $name, ?string $by, float $end): array
    {
        $query = ['consistency' => 'strong']; // the panel may have made the VM, or set its owner, a moment ago
        $exists = static fn (array $vm): bool => $vm['state'] !== 'gone';
        switch ($by) {
            case 'name':
                $named = $this->all($end, '/v1/vms', ['name' => $name] + $query);

                return array_values(array_filter($named, $exists)) ?: $named;
            case 'address':
                $found = array_filter($this->all($end, '/v1/vms', ['search' => $name] + $query), $exists);

                return array_values(array_filter($found, static fn (array $vm): bool => self::has($vm, $name)));
            case 'id':
            case null:
                try {
                    $vm = $this->call($end, 'GET', '/v1/vms/' . str_replace('.', '%2E', rawurlencode($name)), $query);
                } catch (PalisadeError $e) {
                    if ($e->status === 404 || $by === 'id' && $e->problem === 'ambiguous_name') {
                        return [];
                    }
                    throw $e;
                }

                return $by === null || $vm['id'] === $name ? [$vm] : []; // the route also finds names
        }
        throw new InvalidArgumentException('Palisade: "by" is "id", "name" or "address"');
    }

    /** Whether an address is one of a VM's, or in one of its networks. A search also finds addresses in names. */
    private static function has(array $vm, string $address): bool
    {
        $bits = static fn (string $ip): string => vsprintf(str_repeat('%08b', strlen(inet_pton($ip))), unpack('C*', inet_pton($ip)));
        if (filter_var($address, FILTER_VALIDATE_IP) === false) {
            return false;
        }
        // An address that only billing reports may be stale, and must not choose whom to cut off.
        $assignments = $vm['assignments'] ?? [];
        $certain = array_column(array_filter($assignments, static fn (array $a): bool => $a['source'] !== 'billing'), 'address');
        $reported = array_diff(array_column($assignments, 'address'), $certain, $vm['declared'], ...array_column($vm['nics'], 'addresses'));
        foreach (array_diff($vm['addresses'], $reported) as $prefix) {
            [$network, $length] = explode('/', $prefix) + [1 => 128];
            if (strlen($bits($network)) === strlen($bits($address)) && strncmp($bits($network), $bits($address), (int) $length) === 0) {
                return true;
            }
        }

        return false;
    }

    /** Yields the items of a list. Each page has its own timeout. */
    private function each(string $path, array $query): iterable
    {
        do {
            $page = $this->call($this->deadline(), 'GET', $path, $query);
            foreach ($page['items'] as $item) {
                yield $item;
            }
            $query['cursor'] = $page['next'] ?? null;
        } while ($query['cursor'] !== null);
    }

    /** Returns the items of all pages of a list. */
    private function all(float $end, string $path, array $query): array
    {
        $items = [];
        do {
            $page = $this->call($end, 'GET', $path, $query + ['limit' => 1000]);
            $items = array_merge($items, $page['items']);
            $query['cursor'] = $page['next'] ?? null;
        } while ($query['cursor'] !== null);

        return $items;
    }

    /**
     * Sends a request until a node answers for good. A write has the same key in each attempt, so that it has one effect.
     */
    private function call(
        float $end,
        string $method,
        string $path,
        array $query = [],
        ?string $body = null,
        ?string $key = null,
        array $extraHeaders = []
    ): array {
        $key = $key ?? bin2hex(random_bytes(16));
        $noQuorum = null; // the last node that has answered so
        $target = $path . ($query === [] ? '' : '?' . http_build_query($query, '', '&', PHP_QUERY_RFC3986));
        $headers = ['Authorization: Bearer ' . $this->token, 'Accept: application/json', 'Expect:'];
        if ($body !== null) {
            $extraHeaders += ['Content-Type' => 'application/json'];
        }
        foreach ($extraHeaders as $name => $value) {
            $headers[] = "$name: $value";
        }
        if ($method !== 'GET') {
            $headers[] = 'Idempotency-Key: ' . $key;
        }
        for ($attempt = 1;; $attempt++) {
            $error = $this->attempt($method, $target, $headers, $body, $end - microtime(true), $answer);
            if ($error === null) {
                return $answer;
            }
            if (!$error->again) {
                throw $error;
            }
            if ($error->problem === 'no_quorum' || $error->status === 0 && $noQuorum === null && $this->lacksQuorum($headers, $end)) {
                $noQuorum = $this->servers[$this->current];
            }
            if (microtime(true) + 0.2 >= $end) {
                throw $noQuorum === null ? $error : new PalisadeError("the fleet has no quorum: $noQuorum does not reach a majority of the voters; "
                    . '"palisade status" says which nodes are missing', 503, 'no_quorum', true);
            }
            $this->current = ($this->current + 1) % count($this->servers);
            if ($attempt % count($this->servers) === 0) { // all have failed: perhaps they elect a leader
                usleep(200000);
            }
        }
    }

    /** Asks the present node why it has not answered. A node without quorum waits for an election, longer than one attempt does. */
    private function lacksQuorum(array $headers, float $end): bool
    {
        $error = $this->attempt('GET', '/readyz', $headers, null, min(0.3, $end - microtime(true)), $answer);

        return $error !== null && $error->problem === 'not_ready' && strpos($error->getMessage(), 'quorum') !== false;
    }

    /** Asks one node. It returns null and sets $answer, or returns what went wrong. */
    private function attempt(string $method, string $target, array $headers, ?string $body, float $left, ?array &$answer): ?PalisadeError
    {
        $server = $this->servers[$this->current];
        // A node that hangs must leave time for the others. A long list gets a larger share.
        $share = $this->timeout / (strlen((string) $body) < 100000 ? 4 : 2);
        $limit = count($this->servers) > 1 ? min($left, max(1.0, $share)) : $left;
        $curl = curl_init($server . $target);
        curl_setopt_array($curl, [
            CURLOPT_CUSTOMREQUEST => $method,
            CURLOPT_HTTPHEADER => $headers,
            CURLOPT_RETURNTRANSFER => true,
            CURLOPT_CONNECTTIMEOUT_MS => (int) (1000 * min($limit, 2.0)),
            CURLOPT_TIMEOUT_MS => max(1, (int) (1000 * $limit)),
            CURLOPT_NOSIGNAL => true,
        ]);
        if ($body !== null) {
            curl_setopt($curl, CURLOPT_POSTFIELDS, $body);
        }
        if ($this->ca !== '') {
            curl_setopt($curl, CURLOPT_CAINFO, $this->ca);
        }
        $text = curl_exec($curl);
        $status = (int) curl_getinfo($curl, CURLINFO_RESPONSE_CODE);
        if ($text === false) {
            $trusted = !in_array(curl_errno($curl), [CURLE_SSL_CACERT, CURLE_SSL_CACERT_BADFILE, CURLE_SSL_PEER_CERTIFICATE], true);

            return new PalisadeError($server . ': ' . curl_error($curl), 0, '', $trusted);
        }
        $document = json_decode($text, true);
        if ($status >= 200 && $status < 300 && is_array($document)) {
            $answer = $document;

            return null;
        }
        $detail = is_array($document) ? ($document['detail'] ?? $document['title'] ?? '') : substr(trim($text), 0, 200);

        return new PalisadeError(
            sprintf('%s: %s (%d)', $server, $detail, $status),
            $status,
            is_array($document) ? (string) ($document['code'] ?? '') : '',
            $status >= 500
        );
    }
}

/** Says why the fleet has not done what was asked. */
final class PalisadeError extends RuntimeException
{
    /** HTTP status, 0 if no node answered. */
    public int $status;
    /** The stable code of the problem, for example "vm_not_found"; empty if the answer did not come from Palisade. */
    public string $problem;
    /** Whether the same request can succeed later. With status 0, 503 and 504 it may have had its effect. */
    public bool $again;

    public function __construct(string $message, int $status, string $problem, bool $again)
    {
        parent::__construct($message, $status);
        $this->status = $status;
        $this->problem = $problem;
        $this->again = $again;
    }
}
