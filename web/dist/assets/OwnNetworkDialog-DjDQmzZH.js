import"./index-HZVlhV0k.js";import{N as t}from"./NetworkDialog-nx8Ou93Q.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
