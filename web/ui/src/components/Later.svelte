<script lang="ts">
  // A page, or a part of one, that is loaded when it is opened.
  import type { Component } from 'svelte';
  import { t } from '../lib/i18n.svelte';
  import Loading from './Loading.svelte';
  import Problem from './Problem.svelte';
  // eslint-disable-next-line @typescript-eslint/no-explicit-any
  const { load, ...props }: { load: () => Promise<{ default: Component<any> }>; [prop: string]: unknown } = $props();
  const loader = $derived(load); // new props with the same function, as after a login, must not recreate the page and empty its forms
</script>

{#await loader()}<Loading />
{:then { default: Page }}<Page {...props} />
{:catch}<Problem error={t().common.notLoaded} again={() => location.reload()} />{/await}
