<script lang="ts">
  // A page, or a part of one, that is loaded when it is opened.
  import type { Component } from 'svelte';
  import { t } from '../../lib/i18n.svelte';
  import Loading from './Loading.svelte';
  import Problem from './Problem.svelte';
  // eslint-disable-next-line @typescript-eslint/no-explicit-any
  const { load, ...props }: { load: () => Promise<{ default: Component<any> }>; [prop: string]: unknown } = $props();
  const loader = $derived(load); // new props with the same function, as after a login, must not recreate the page and empty its forms
  // No await block: Svelte runs it again when an effect changes state above it, and that would recreate the page too.
  let loaded = $state.raw<Awaited<ReturnType<typeof load>> | 'failed' | null>(null);
  $effect.pre(() => {
    let current = true;
    loaded = null;
    void loader().catch(() => 'failed' as const).then((result) => current && (loaded = result));
    return () => (current = false);
  });
</script>

{#if !loaded}<Loading />
{:else if loaded === 'failed'}<Problem error={t().common.notLoaded} again={() => location.reload()} />
{:else}<loaded.default {...props} />{/if}
