import"./index-DmvlR3kY.js";import{N as t}from"./NetworkDialog-SgJUNvZT.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
