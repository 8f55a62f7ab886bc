<?php

namespace Box\Mod\Palisade;

/** Palisade for FOSSBilling: modules/Palisade. Once the module is activated, FOSSBilling calls the methods that take a Box_Event. */
class Service
{
    protected $di;

    public function setDi($di): void
    {
        $this->di = $di;
    }

    public function getDi()
    {
        return $this->di;
    }

    public static function onAfterAdminOrderSuspend(\Box_Event $event): void
    {
        self::block($event->getDi(), self::orderOf($event));
    }

    public static function onAfterAdminOrderUnsuspend(\Box_Event $event): void
    {
        self::unblock($event->getDi(), self::orderOf($event));
    }

    /** The payment of a suspended order renews it. */
    public static function onAfterAdminOrderRenew(\Box_Event $event): void
    {
        self::unblock($event->getDi(), self::orderOf($event));
    }

    /** A new order's VM may have the number or the address of a debtor's VM. */
    public static function onAfterAdminOrderActivate(\Box_Event $event): void
    {
        self::with($event->getDi(), static fn (\PalisadeModule $module) => $module->begin(self::orderOf($event)));
    }

    public static function onAfterAdminOrderUncancel(\Box_Event $event): void
    {
        self::unblock($event->getDi(), self::orderOf($event));
    }

    public static function onAfterAdminOrderCancel(\Box_Event $event): void
    {
        self::with($event->getDi(), static fn (\PalisadeModule $module) => $module->end(self::orderOf($event)));
    }

    public static function onAfterAdminCronRun(\Box_Event $event): void
    {
        self::with($event->getDi(), static fn (\PalisadeModule $module) => $module->sync());
    }

    private static function orderOf(\Box_Event $event): int
    {
        return (int) ($event->getParameters()['id'] ?? 0);
    }

    private static function block($di, int $order): void
    {
        self::with($di, static fn (\PalisadeModule $module) => $module->block($order, \PalisadeFossBillingOrders::note($di, $order)));
    }

    private static function unblock($di, int $order): void
    {
        self::with($di, static fn (\PalisadeModule $module) => $module->unblock($order, true));
    }

    /** An exception would leave a paid order suspended, so even an error in config.php only goes to the log. */
    private static function with($di, callable $do): void
    {
        try {
            require_once __DIR__ . '/FossBillingOrders.php';
            $do(\PalisadeFossBillingOrders::module($di));
        } catch (\Throwable $e) {
            $di['logger']->alert('Palisade: its files in modules/Palisade have an error: ' . $e->getMessage());
        }
    }
}
