<?php

/** Reads the addresses of services from the fields that "address_fields" in config.php names. */
final class PalisadeAddressFields
{
    private array $config;
    private PalisadeServices $system;

    public function __construct(array $config, PalisadeServices $system)
    {
        $this->config = $config;
        $this->system = $system;
    }

    /**
     * Returns the addresses of services, as they were typed. A service whose addresses are unknown is left out, because an empty list
     * would remove them. It throws if customers can write a field.
     *
     * @param int[] $ids
     *
     * @return array{array<int, string[]>, string[]} the addresses by the number of the service, and warnings
     */
    public function read(array $ids): array
    {
        $readers = array_map(fn ($field): Closure => $this->reader($field, $ids), (array) $this->config['address_fields']);
        $addresses = $failures = [];
        foreach ($ids as $id) {
            try {
                $values = array_filter(array_map(static fn (Closure $read) => $read($id), $readers), [self::class, 'isSet']);
                $text = implode("\n", array_map(static fn ($value): string => implode("\n", (array) $value), $values));
            } catch (Throwable $e) { // only this service is affected
                $failures[] = "service $id: " . ($e->getMessage() ?: get_class($e));
                continue;
            }
            if ($values !== []) {
                $text = preg_replace('/(?<=[\da-f:]) *(?:-|–|—) *(?=[a-f]*[\d:])/i', '-', $text); // a range stays one entry
                $addresses[$id] = array_values(array_unique(preg_split('/[ \t\r\n,;]+/', $text, -1, PREG_SPLIT_NO_EMPTY)));
            }
        }
        $more = count($failures) > 1 ? ' (and ' . (count($failures) - 1) . ' more)' : '';

        return [$addresses, $failures === [] ? [] : ["addresses that can't be read stay as they are: $failures[0]$more"]];
    }

    /** PDO returns false for a missing row, and a function in config.php may pass that on. */
    private static function isSet($value): bool
    {
        return $value !== null && $value !== false;
    }

    /**
     * Returns a function that gives a service's value of a field, or null if the service does not have the field.
     *
     * @param string|Closure $field
     */
    private function reader($field, array $ids): Closure
    {
        if ($field instanceof Closure) {
            return $field;
        }
        $products = array_map('intval', $this->config['products']);
        try {
            $services = $this->system->services($products, $field, count($ids) === 1 ? $ids[0] : null);
        } catch (PalisadeSetupError $e) {
            throw new PalisadeSetupError("no address is set until each product has one field \"$field\" that only staff can write");
        }
        $values = array_column(array_filter($services, static fn (array $service): bool => empty($service['unset'])), 'vm', 'id');

        return static fn (int $id): ?string => $values[$id] ?? null;
    }
}
