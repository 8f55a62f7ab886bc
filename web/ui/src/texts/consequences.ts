// Side effects that dialogs must name. These texts are loaded with the dialogs, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  apiTokens: 'API tokens whose secret this user got:',
  joinTokens: 'Join tokens that this user created:',
  deleteTokens: 'Delete these tokens, too',
  keepTokens: 'Keep these tokens',
  chooseTokens: 'Choose what becomes of the tokens.',
  tokensStay: 'These tokens keep working, so the user can still get in. Delete them, or rotate the API tokens afterwards.',
  tokensGo: 'Programs that use these tokens are refused at once. Their blocks stay.',
  userSessions: 'A change ends all sessions of this user. Their tokens keep their roles.',
  ownSessions: 'All your sessions end, also on other devices.',
  reportedName: 'The name comes from the hypervisor. Rename the VM there.',
  keepsName: 'A name can be changed, but not removed.',
  declaredName: 'Once a hypervisor reports a name, it replaces this one.',
  reportedOwner: 'If the platform names the account, change it there.',
  retire: 'If the node is reachable, it deletes its keys and customer data. While it runs, it keeps enforcing the blocks that it has.',
  wiped: 'This node has deleted its keys and customer data.',
  notWiped: 'This node’s disk may still have keys and customer data. Erase the disk, or run "palisade keys rotate".',
};

const ru: typeof en = {
  apiTokens: 'Токены API, секрет которых получил этот пользователь:',
  joinTokens: 'Токены для новых узлов, созданные этим пользователем:',
  deleteTokens: 'Удалить и эти токены',
  keepTokens: 'Оставить эти токены',
  chooseTokens: 'Выберите, что сделать с токенами.',
  tokensStay: 'Токены продолжат работать, и у пользователя останется доступ. Удалите их или затем смените секреты токенов API.',
  tokensGo: 'Программы с этими токенами сразу получат отказ. Их блокировки останутся.',
  userSessions: 'Изменение завершит все сеансы пользователя. Роли его токенов не изменятся.',
  ownSessions: 'Все ваши сеансы завершатся, в том числе на других устройствах.',
  reportedName: 'Имя задаёт гипервизор. Переименуйте машину в нём.',
  keepsName: 'Имя можно изменить, но нельзя удалить.',
  declaredName: 'Когда гипервизор сообщит имя, оно заменит это.',
  reportedOwner: 'Если клиента сообщает платформа, меняйте его там.',
  retire: 'Если узел доступен, он удалит свои ключи и данные клиентов. Пока он работает, прежние блокировки на нём действуют.',
  wiped: 'Узел удалил свои ключи и данные клиентов.',
  notWiped: 'На диске узла могли остаться ключи и данные клиентов. Сотрите диск или выполните palisade keys rotate.',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const consequences = () => all[language.lang];
