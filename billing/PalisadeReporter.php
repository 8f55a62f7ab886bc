<?php

require_once __DIR__ . '/Palisade.php';

/** Sends the states of services to the fleet, which decides what to block. */
final class PalisadeReporter
{
    private array $config;
    /** @var callable(?int): array */
    private $read;
    /** @var callable(int): bool */
    private $exists;

    /**
     * @param callable(?int): array $read returns all active and suspended services, or the one with an id in any state
     * @param callable(int): bool $exists whether a service exists, with any product
     */
    public function __construct(array $config, callable $read, callable $exists)
    {
        $this->config = $config;
        $this->read = $read;
        $this->exists = $exists;
    }

    /**
     * Reports one service. The event gives its state, because the billing system may store that only afterwards.
     *
     * @return array|null the result of Palisade::reconcile(), or null if the service is not a VM
     */
    public function one(int $id, ?string $state, string $note = ''): ?array
    {
        $queriedAt = microtime(true);
        $services = array_map(static fn (array $s): array => ['state' => $state ?? $s['state'], 'note' => $note] + $s, ($this->read)($id));

        return $services === [] ? null : $this->send($services, ['queried_at' => $queriedAt]);
    }

    /**
     * Reports all services. Ended ones accumulate for ever, so only those that the fleet misses are looked up.
     *
     * @return array[] the active and suspended services, and the result of Palisade::reconcile()
     */
    public function all(bool $dryRun): array
    {
        $options = ['queried_at' => microtime(true), 'complete' => true, 'dry_run' => $dryRun];
        $services = ($this->read)(null);
        $result = $this->send($services, $options);
        $ended = $vanished = [];
        foreach ($result['missing'] ?? [] as $id) {
            $found = ($this->read)((int) $id);
            if ($found === []) { // under another product, its payment would never be reported, so its block must not stay
                $vanished[] = ['id' => $id, 'owner' => '', 'vm' => '', 'state' => ($this->exists)((int) $id) ? 'unmanaged' : 'ended'];
            }
            array_push($ended, ...$found);
        }
        $incomplete = count($vanished) > max($this->config['allow_lifting'], count($services) + count($ended));
        if (!empty($result['missing'])) {
            $first = $result;
            $result = $this->send(array_merge($services, $ended, $incomplete ? [] : $vanished), $options);
            foreach ($dryRun ? [] : ['results', 'still_blocked'] as $key) {
                $result[$key] = array_merge($first[$key] ?? [], $result[$key] ?? []);
            }
        }
        if ($incomplete) {
            $result['warnings'][] = count($vanished) . ' services have vanished, so the database or "products" in config.php may be '
                . 'incomplete. To end them, raise "allow_lifting"';
        }

        return [$services, $result];
    }

    private function send(array $services, array $options): array
    {
        $options += array_intersect_key($this->config, array_flip(['by', 'kind', 'allow_lifting', 'keep_debtors_blocked']));
        $options += array_filter(['assumed_prefix' => $this->config['assumed_prefix'] ?? '']);
        $options += ['set_owners' => !empty($this->config['set_owners']) && $options['by'] !== 'name' ? true : null]; // null is not sent
        $palisade = new Palisade($this->config + ['timeout' => 15 + count($services) / 500]);
        try {
            return $palisade->reconcile(self::lines($services), $options);
        } catch (PalisadeError $e) {
            if ($e->status === 422 && $options['set_owners'] && strpos($e->getMessage(), 'set_owners') !== false) {
                $result = $this->send($services, ['set_owners' => null] + $options);
                $result['warnings'][] = 'no owner is set until the nodes are upgraded';

                return $result;
            }
            if ($e->status !== 404) {
                throw $e;
            }

            return $this->sendToOlderNode($palisade, $services, $options) + ['services' => []];
        }
    }

    private static function lines(array $services): iterable
    {
        foreach ($services as $service) {
            yield ['client' => $service['owner']] + $service;
        }
    }

    /** Nodes before 0.7 take only single blocks and lists of debtors. */
    private function sendToOlderNode(Palisade $palisade, array $services, array $options): array
    {
        foreach (array_filter(array_column($services, 'error', 'id')) as $id => $error) { // leaving the service out would unblock it
            throw new PalisadeSetupError("nothing is blocked or unblocked because of service $id: $error");
        }
        $services = array_filter($services, static fn (array $s): bool => $s['vm'] !== '');
        if (!empty($options['complete'])) {
            $debtors = array_filter($services, static fn (array $s): bool => $s['state'] === 'suspended');
            $pairs = array_map(static fn (array $s): array => [$s['vm'], $s['owner']], $debtors);
            $result = $palisade->sync($pairs, array_intersect_key($options, array_flip(['by', 'kind', 'allow_lifting', 'dry_run'])));
            $problems = array_merge(array_column($result['results'], 'problem'), [$result['problem'] ?? []]);

            return $result + ['warnings' => array_column($problems, 'detail')];
        }
        foreach ($services as $service) {
            $method = $service['state'] === 'suspended' ? 'suspend' : 'unsuspend';
            $palisade->$method($service['vm'], ['owner' => $service['owner'], 'note' => $service['note']] + $options);
        }

        return ['results' => []];
    }
}
