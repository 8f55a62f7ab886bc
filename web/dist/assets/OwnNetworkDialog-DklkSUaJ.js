import"./index-0Rpl1qT5.js";import{N as t}from"./NetworkDialog-C6hKwX-C.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
