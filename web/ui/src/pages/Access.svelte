<script lang="ts">
  // Who has access to the fleet: the user's own account and sessions, and for admins and auditors also all users, tokens and sessions.
  import MyAccount from '../components/access/MyAccount.svelte';
  import Sessions from '../components/access/Sessions.svelte';
  import Tokens from '../components/access/Tokens.svelte';
  import Users from '../components/access/Users.svelte';
  import { title } from '../lib/pages';
  import { fleet } from '../lib/state.svelte';
</script>

<div class="page">
  <div class="title"><h1>{title('access')}</h1></div>
  <MyAccount />
  {#if fleet.sees('auditor')}
    <Users />
    <Tokens />
  {/if}
  <Sessions />
</div>
